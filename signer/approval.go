package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
)

// DecideApproved verifies an approval under the newest policy. An approval is a
// statement, signed by several people, that permits signing a file or Git tag that nobody
// rebuilt. state is the file's unfinished SHA-512 state, from which the signature is
// later computed, and is empty for a tag.
//
// If the approval passes the checks, the reply contains a new decision that the file or
// tag may be signed.
//
// The log may already have a signature on this approval, or a signature over the same
// bytes by the certificate that would sign. The reply then names that signature's
// decision instead of a new one, or is a refusal if that decision fails
// [checkNamedDecision].
func (s *Signer) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) bus.SignReply {
	var reply bus.SignReply
	err := s.checkAgainstLog(ctx, nil, func(v ledger.View) (err error) {
		reply.Approved, err = s.decideApproved(v, approval, state)
		return err
	})
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	decision := reply.Approved.Decision
	if decision != nil {
		// The ledger, the signer's copy of the log, need not verify this signature when it
		// reads it back.
		s.ledger.Own(translog.OwnLeaf(decision, s.key.VerifierKey))
		s.metrics.decisions.Inc()
		s.logger.InfoContext(ctx, "approval decided", slog.Any("approval", approval.Digest()), slog.Any("decision", decision.Digest()))
	}
	return reply
}

func (s *Signer) refuseApproved(ctx context.Context, err error, about ...slog.Attr) bus.SignReply {
	return s.refuse(ctx, "approval", "approval refused", err, about...)
}

// decideApproved signs a decision about the approval in envelope, or returns the digest of
// an earlier decision, as [Signer.DecideApproved] describes.
func (s *Signer) decideApproved(v ledger.View, envelope *attest.Envelope, state attest.State) (*bus.ApprovedAnswer, error) {
	c, err := s.openApprovedCase(v, envelope, state)
	if err != nil {
		return nil, err
	}
	// Look for an existing signature before verifying the approval, because a signature
	// stays valid after its approval expires.
	for _, d := range v.DecisionsOn(envelope.Digest()) {
		if d.Signed {
			return &bus.ApprovedAnswer{Signed: d.Statement}, checkNamedDecision(v, d)
		}
	}
	approved, err := s.verifyApproval(v, c)
	if err != nil {
		return nil, err
	}
	certificate, err := s.approvedCertificate(c.suite, c.at)
	if err != nil {
		return nil, err
	}
	fingerprint := certificate.Certificate.Fingerprint()
	if d, signed := v.SignedByApproval(c.approval.SHA512, fingerprint); signed {
		return &bus.ApprovedAnswer{Signed: d.Statement}, checkNamedDecision(v, d)
	}
	// If the signer has bound these bytes to an earlier decision that can no longer be
	// signed, a new decision could not be signed either.
	if _, _, err := s.promisedApprovedDecision(v, fingerprint, c.approval); err != nil {
		return nil, err
	}
	if err := checkStatementKey(s.key, c.version); err != nil {
		return nil, err
	}
	decision, err := attest.ApprovedDecision{
		Signer: s.key.Name(), Approval: approved.Envelope,
		Approvers: approved.Approvers, Threshold: approved.Threshold, Eligible: approved.Eligible,
		Certificate: fingerprint, Decided: c.at, Policy: c.version.Digest, PolicySerial: c.version.Serial,
	}.Seal(s.key)
	if err != nil {
		return nil, err
	}
	if err := s.pendingTags.reserve(v, c.approval, decision.Digest(), c.at); err != nil {
		return nil, err
	}
	return &bus.ApprovedAnswer{Decision: decision}, nil
}

// approvedCase is an approval with its suite in the newest policy. The approvers' signatures are not
// verified yet.
type approvedCase struct {
	envelope *attest.Envelope
	approval attest.SigningApproval
	state    attest.State // hash state of the approved bytes
	version  *policy.Version
	suite    *policy.Suite
	at       attest.Time
}

// openApprovedCase parses an approval, and runs the checks that apply even if its bytes
// were already signed: state must match it, its suite must exist, it must not be withdrawn,
// and the policy must be in force. It does not verify the approvers' signatures.
func (s *Signer) openApprovedCase(v ledger.View, envelope *attest.Envelope, state attest.State) (*approvedCase, error) {
	if envelope == nil {
		return nil, refusal(bus.KindInvalid, "approval missing")
	}
	c := &approvedCase{envelope: envelope, version: v.Chain().Newest(), at: attest.At(s.now())}
	var err error
	c.approval, err = attest.ParseSigningApproval(envelope.Payload)
	if err != nil {
		return nil, err
	}
	c.state, err = c.approval.State(state)
	if err != nil {
		return nil, err
	}
	c.suite, err = c.version.Suite(c.approval.Suite)
	if err != nil {
		return nil, refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	if w, withdrawn := v.WithdrawnApproval(c.approval); withdrawn {
		return nil, refusal(bus.KindDenied, "%s was withdrawn by %s %s at log entry %d; approve other content, or have the admins lift the withdrawal",
			c.approval.Subject(), w.Role, w.By, w.Index)
	}
	if err := blocked.CheckNoLostWithdrawal(v.Follower, c.approval.Subject(), c.approval.SHA256, ""); err != nil {
		return nil, refusal(bus.KindDenied, "%w", err)
	}
	if err := statusOf(v).checkInForce(c.suite, c.at); err != nil {
		return nil, err
	}
	return c, nil
}

// verifyApproval verifies that the approval permits a new signature now. It returns an
// error if too few approvers have signed it, if it has expired, or if the name of its tag
// is taken.
func (s *Signer) verifyApproval(v ledger.View, c *approvedCase) (policy.Approved, error) {
	approved, err := c.version.Approve(c.envelope, c.at)
	if err != nil {
		return approved, err
	}
	// Verifiers use v.Seen, the time at which witnesses cosigned the log, which may be
	// ahead of the signer's clock.
	if v.Seen > c.at {
		if _, err := c.version.Approve(c.envelope, v.Seen); err != nil {
			return approved, refusal(bus.KindDenied, "by the witnesses' time, %w", err)
		}
	}
	return approved, s.checkTag(v, c.approval, c.at)
}

// approvedCertificate returns the certificate that signs the suite's approved files and
// tags, for a decision made at the time at.
func (s *Signer) approvedCertificate(suite *policy.Suite, at attest.Time) (Certificate, error) {
	listed := suite.ApprovedCertificates()
	if len(listed) == 0 {
		return Certificate{}, refusal(bus.KindDenied, "suite %s has no certificate with use %s", suite.Name, policy.UseApproved)
	}
	// Pass false to get a single certificate, because an approved file or tag gets one
	// signature.
	usable, err := s.usableCertificates(listed, false, at)
	if err != nil {
		return Certificate{}, err
	}
	return usable[0], nil
}
