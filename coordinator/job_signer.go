package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// callSigner runs call, a request to the signer, with the given timeout. It does not send
// the request while checkSignerIsInformed fails. about names the subject of the request in
// errors.
func (c *Coordinator) callSigner(ctx context.Context, about string, timeout time.Duration, call func(context.Context) (bus.SignReply, error)) (bus.SignReply, error) {
	if err := c.checkSignerIsInformed(ctx); err != nil {
		return bus.SignReply{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := call(ctx)
	if refusal, ok := errors.AsType[*bus.Error](err); ok && bus.Answered(err) {
		return reply, refusal // unwrapped, because users read this message and the bus subject would not help them
	}
	if err != nil {
		return reply, fmt.Errorf("asking the signer about %s: %w", about, err)
	}
	return reply, nil
}

// checkSignerIsInformed returns an error of kind [bus.KindNotReady] while the published log
// lacks one of these stored entries: a policy, an admin's withdrawal of files, a statement
// of what a restore has lost, the lifting of either, a permission to roll an index back, or
// the revocation of a key. The signer reads only the published log, so it could sign
// something that the admins have stopped, or refuse something that they allow.
func (c *Coordinator) checkSignerIsInformed(ctx context.Context) error {
	switch serial, err := c.store.UnpublishedPolicy(ctx); {
	case err != nil:
		return err
	case serial > 0:
		return bus.Errorf(bus.KindNotReady, "policy %d is not in the published log yet", serial)
	}
	if unpublished, err := c.store.UnpublishedWithdrawal(ctx); err != nil || !unpublished {
		return err
	}
	return bus.Errorf(bus.KindNotReady, "a rollback, a revocation, a withdrawal, or its lifting, is not in the published log yet")
}

// policyOfDecision returns the policy with the given digest, loading new policies if
// necessary. serial is used only in the error.
func (c *Coordinator) policyOfDecision(ctx context.Context, digest attest.Digest, serial uint64) (*policy.Version, error) {
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	if err := c.refreshPolicies(ctx); err != nil { // the signer may have read it from the log before this replica loaded it
		return nil, err
	}
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	return nil, bus.Errorf(bus.KindNotReady, "policy %d, under which the signer decided, is not loaded yet", serial)
}

// decisionEntry returns the log entry for a verified decision. It returns an error if the
// decision is dated too far in the future.
func (c *Coordinator) decisionEntry(ctx context.Context, sealed *attest.Envelope, under *policy.Version, signer string, decided attest.Time) (Entry, error) {
	now, err := c.store.Now(ctx)
	if err != nil {
		return Entry{}, err
	}
	if err := checkDecisionTime(decided, now); err != nil {
		return Entry{}, err
	}
	key, err := under.SignerKey(signer)
	if err != nil {
		return Entry{}, err
	}
	return newLogEntry(sealed, key)
}

// proveDecision returns the inclusion proof of the decision at index. under is the
// decision's policy, and must accept the log key and witnesses of the proof's checkpoint (a
// signed tree head). If there is no such checkpoint, the error has the kind
// [bus.KindNotReady]. If that policy is no longer the newest, the kind is
// [bus.KindConflict] instead, because the checkpoint may never come.
func (c *Coordinator) proveDecision(ctx context.Context, index int64, under *policy.Version) (translog.Proof, error) {
	proof, err := c.prover.Proof(ctx, index, under)
	switch {
	case !errors.Is(err, ErrNotFound):
		return proof, err
	case under.Digest != c.trust.Newest().Digest:
		return proof, bus.Errorf(bus.KindConflict, "the witnesses or the log key of policy %d were replaced before the decision was cosigned", under.Serial)
	}
	return proof, bus.Errorf(bus.KindNotReady, "no checkpoint over entry %d, the decision, is witnessed as policy %d requires", index, under.Serial)
}

// openSigned verifies the signer's statement e about its signatures, and returns the
// statement and its log entry. It accepts a signer key of decidedUnder or of newest,
// because another signer may have taken over since the decision.
func openSigned[S any](e *attest.Envelope, open func(*attest.Envelope, attest.Keys) (S, error), decidedUnder, newest *policy.Version) (statement S, logged Entry, err error) {
	for _, version := range []*policy.Version{decidedUnder, newest} {
		// Remember the key that open looks up, because the log entry needs it.
		var key attest.VerifierKey
		statement, err = open(e, func(name string) (_ attest.VerifierKey, err error) {
			key, err = version.SignerKey(name)
			return key, err
		})
		if err == nil {
			logged, err = newLogEntry(e, key)
			break
		}
	}
	return statement, logged, err
}

// certificateOf parses the certificate that the signer sent, and checks that it has the
// fingerprint from the signer's statement.
func certificateOf(sent []byte, fingerprint string) (*openpgp.Certificate, error) {
	certificate, err := openpgp.ParseCertificate(sent)
	if err != nil {
		return nil, fmt.Errorf("certificate from the signer: %w", err)
	}
	if certificate.Fingerprint() != fingerprint {
		return nil, fmt.Errorf("signer's statement is about certificate %s, but it sent %s", fingerprint, certificate.Fingerprint())
	}
	return certificate, nil
}
