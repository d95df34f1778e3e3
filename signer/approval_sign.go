package signer

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// SignApproved signs a file or Git tag that people have approved, once the signer's
// decision about the approval is in the log. state is the file's hash state. A repeated
// call that succeeds returns the same signature.
//
// Each signature names one decision. Before it signs, the signer records that decision on
// disk for these bytes. This record is called a promise. If the signer has already promised
// an earlier decision, the signature and the statement that reports it name the earlier
// decision, unless a restore of the log has lost it.
func (s *Signer) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	w, err := s.approvedWarrant(ctx, decision, state)
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	d := w.named.Decision
	approval, decisionAttr := slog.Any("approval", d.Approval.Digest()), slog.Any("decision", w.named.Statement)
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return s.refuseApproved(ctx, err, approval, decisionAttr)
	}
	signature := signatures[0]
	// Signing is deterministic, so if the log reports a different signature, that report is
	// forged.
	if w.named.Signed && attest.SHA256(signature) != w.named.Signature {
		return s.refuseApproved(ctx, refusal(bus.KindDenied, "the log names another signature on the decision at entry %d; "+
			"a signer's statement key may be stolen", w.named.Index))
	}
	report, err := attest.ApprovedSigned{
		Signer: s.key.Name(), Decision: w.named.Statement, LogIndex: w.named.Index, Certificate: d.Certificate, Signature: attest.SHA256(signature),
	}.Seal(s.key)
	if err != nil {
		return s.refuseApproved(ctx, refusal(bus.KindInternal, "%w", err))
	}
	// Spare the ledger from verifying the report's signature when it reads it in the log.
	s.ledger.Own(translog.OwnLeaf(report, s.key.VerifierKey))
	s.logger.InfoContext(ctx, "signed by approval", approval, decisionAttr, slog.String("subject", w.named.Approval.Subject()), slog.String("certificate", d.Certificate))
	return bus.SignReply{Signatures: signatures, Made: report, Certificate: w.certificate.encoded()}
}

// approvedWarrant is the [warrant], the verified permission to sign, for one approved file
// or tag.
type approvedWarrant struct {
	warrant

	named       translog.ApprovedState // the decision that the signature names
	certificate Certificate
	state       attest.State
}

// approvedWarrant looks up the decision that envelope holds in the signer's copy of the
// log, checks its approval again, and returns the warrant to sign. Since the decision, the
// approval may have been withdrawn or may have expired. An expired approval passes only if
// its signature exists already.
func (s *Signer) approvedWarrant(ctx context.Context, envelope *attest.Envelope, state attest.State) (w *approvedWarrant, err error) {
	if envelope == nil {
		return nil, refusal(bus.KindInvalid, "decision missing")
	}
	// Parsing is enough here. The decision counts only if the log has it, and the ledger verified its
	// signature when it read the entry.
	decision, err := attest.ParseApprovedDecision(envelope.Payload)
	if err != nil {
		return nil, err
	}
	statement := envelope.Digest()
	isPublished := func(v ledger.View) bool {
		_, found := v.ApprovedDecision(statement)
		return found
	}
	err = s.checkAgainstLog(ctx, isPublished, func(v ledger.View) error {
		c, err := s.openApprovedCase(v, decision.Approval, state)
		if err != nil {
			return err
		}
		d, found := v.ApprovedDecision(statement)
		if !found {
			// The log ignores a decision about a bad approval. In that case the refusal names the real cause.
			if _, err := s.verifyApproval(v, c); err != nil {
				return err
			}
			return refusal(bus.KindNotReady, "the published log has no valid decision %s about an approval", statement.Short())
		}
		w, err = s.warrantForApprovedDecision(v, c, d)
		return err
	})
	return w, err
}

// warrantForApprovedDecision makes the warrant for a logged decision.
func (s *Signer) warrantForApprovedDecision(v ledger.View, c *approvedCase, d translog.ApprovedState) (*approvedWarrant, error) {
	w := &approvedWarrant{named: d, state: c.state}
	w.Decision = blocked.DecisionOfApproval(v.Follower, d)
	w.late = d.Late
	w.advice = errors.New("approve it again")
	w.suite = c.suite.Name
	w.decided = d.Decision.Decided
	w.promisedOther = errBeingSigned
	w.checkMaySign = (*policy.Suite).MaySignApproved
	w.checkNotStopped = func(v ledger.View) error {
		if err := blocked.CheckApproval(v.Follower, d); err != nil {
			return err
		}
		return checkNamedDecision(v, w.named)
	}

	// A signature that exists already is returned again under relaxed checks (w.signed), so
	// that the log can account for the device's signature count. The signer trusts the
	// log's report of a signature only if it has promised this decision itself, because the
	// statement key of any earlier policy can write such a report.
	ownPromise, _ := s.promises.Given(d.Decision.Certificate, c.approval.SHA512)
	if ownPromise.Statement == d.Statement {
		w.signed = d.Signed || s.cache.has(w.order().cacheKey())
	}
	var err error
	if w.signed {
		w.certificate, err = s.certificateForExistingSignature(c, d.Decision.Certificate)
	} else {
		w.certificate, err = s.certificateForNewSignature(v, c, d)
	}
	if err != nil {
		return nil, err
	}
	// If the signer has promised a decision for these bytes, the signature names that
	// one.
	earlier, promised, err := s.promisedApprovedDecision(v, d.Decision.Certificate, c.approval)
	if err != nil {
		return nil, err
	}
	if promised {
		w.named = earlier
	}
	w.orders = []order{w.order()}
	return w, nil
}

// order describes the one signature over the approved bytes.
func (w *approvedWarrant) order() order {
	d, a := w.named.Decision, w.named.Approval
	return order{
		name:        a.Subject(),
		certificate: d.Certificate,
		kind:        attest.DetachedBinary,
		promise:     promise.Promise{SHA512: a.SHA512, Decision: promise.Decision{Release: d.Approval.Digest(), Statement: w.named.Statement}},
		created:     d.Decided,
		notations:   evidence.ApprovedNotations(a.Log, w.named.Statement, d, a.SHA512),
		file:        &hashedFile{state: w.state, size: a.Size},
	}
}

// checkNamedDecision returns a refusal if d, the decision that the signature over some
// bytes names, is about a withdrawn file or tag or depends on a stolen key. A new approval
// cannot help: a certificate signs the same bytes only once, and the evidence of that
// signature contains only d.
func checkNamedDecision(v ledger.View, d translog.ApprovedState) error {
	const advice = "a certificate signs the same bytes on only one decision, so approve other bytes, or rotate the key for approvals"
	if err := blocked.CheckApproval(v.Follower, d); err != nil {
		return refusal(bus.KindDenied, "%w; %s", err, advice)
	}
	if err := blocked.DecisionOfApproval(v.Follower, d).CheckNotStolen(v.Chain().Newest()); err != nil {
		return refusal(bus.KindDenied, "%w; %s", err, advice)
	}
	return nil
}

// certificateForExistingSignature returns the certificate of a signature that was made before, if
// the newest policy still lets that certificate sign by approval.
func (s *Signer) certificateForExistingSignature(c *approvedCase, fingerprint string) (Certificate, error) {
	if err := c.suite.MaySignApproved(fingerprint); err != nil {
		return Certificate{}, refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	certificate, usable := s.certificate(fingerprint)
	if !usable {
		return Certificate{}, s.refuseCertificate(fingerprint)
	}
	return certificate, nil
}

// certificateForNewSignature returns the certificate for a decision that is not signed yet,
// if the signer would make the same decision now. A refusal with [bus.KindConflict] advises
// the coordinator to request a new decision.
func (s *Signer) certificateForNewSignature(v ledger.View, c *approvedCase, state translog.ApprovedState) (Certificate, error) {
	if _, err := s.verifyApproval(v, c); err != nil {
		return Certificate{}, err
	}
	d := state.Decision
	// The decision must have been logged in time, and under the policy that is still the
	// newest.
	if state.Late || d.Policy != c.version.Digest {
		return Certificate{}, refusal(bus.KindConflict, "policy %d of the decision has ended; the approval must be decided again under policy %d", d.PolicySerial, c.version.Serial)
	}
	if other, signed := v.SignedByApproval(c.approval.SHA512, d.Certificate); signed {
		return Certificate{}, refusal(bus.KindConflict, "the same bytes were signed on the decision at log entry %d, and get no second signature", other.Index)
	}
	certificate, err := s.approvedCertificate(c.suite, c.at)
	if err != nil {
		return Certificate{}, err
	}
	if certificate.fingerprint() != d.Certificate {
		return Certificate{}, refusal(bus.KindConflict, "the decision names certificate %s, but %s signs; the approval must be decided again", d.Certificate, certificate.fingerprint())
	}
	return certificate, nil
}

// promisedApprovedDecision returns the decision that the signer has promised for the
// certificate's signature over the bytes that a approves. promised is false if there is no
// promise, or if its decision was lost when the log was restored from a backup. It returns
// a refusal if the promised decision is not in the log, was logged after its policy had
// ended, or fails [checkNamedDecision].
func (s *Signer) promisedApprovedDecision(v ledger.View, certificate string, a attest.SigningApproval) (d translog.ApprovedState, promised bool, _ error) {
	p, promised := s.promises.Given(certificate, a.SHA512)
	if !promised || v.Lost(p.Statement) {
		return d, false, nil
	}
	d, found := v.ApprovedDecision(p.Statement)
	if !found || d.Late {
		return d, true, refusal(bus.KindDenied, "%s: its one signature by certificate %s names decision %s, %s", a.Subject(), certificate, p.Statement, notInThisLog)
	}
	return d, true, checkNamedDecision(v, d)
}
