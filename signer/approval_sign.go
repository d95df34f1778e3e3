package signer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// SignApproved has the device sign an approved file or Git tag whose decision is in the log. The
// same call gives the same bytes again. If the signer has promised an earlier decision about these
// bytes, the signature and the statement about it name that one.
func (s *Signer) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	w, err := s.approvedWarrant(ctx, decision, state)
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	d := w.named.Decision
	approval, named := slog.Any("approval", d.Approval.Digest()), slog.Any("decision", w.named.Statement)
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return s.refuseApproved(ctx, err, approval, named)
	}
	signature := signatures[0]
	if w.named.Signed && attest.SHA256(signature) != w.named.Signature {
		return s.refuseApproved(ctx, refusal(bus.KindDenied, "the log names another signature on the decision at entry %d; "+
			"a signer's statement key may be stolen", w.named.Index))
	}
	made, err := attest.ApprovedSigned{
		Signer: s.key.Name(), Decision: w.named.Statement, LogIndex: w.named.Index, Certificate: d.Certificate, Signature: attest.SHA256(signature),
	}.Seal(s.key)
	if err != nil {
		return s.refuseApproved(ctx, refusal(bus.KindInternal, "%w", err))
	}
	s.ledger.Own(translog.OwnLeaf(made, s.key.VerifierKey))
	s.logger.InfoContext(ctx, "signed by approval", approval, named, slog.String("subject", w.named.Approval.Subject()), slog.String("certificate", d.Certificate))
	return bus.SignReply{Signatures: signatures, Made: made, Certificate: w.certificate.encoded()}
}

// approvedWarrant permits the signature of one approved file or tag.
type approvedWarrant struct {
	warrant

	named       translog.ApprovedState // the decision that the signature names
	certificate Certificate
	state       attest.State
}

// approvedWarrant finds the decision in the signer's copy of the log, and judges its approval once
// more: a withdrawal or its end may have come since.
func (s *Signer) approvedWarrant(ctx context.Context, sealed *attest.Envelope, state attest.State) (w *approvedWarrant, err error) {
	if sealed == nil {
		return nil, refusal(bus.KindInvalid, "decision missing")
	}
	// The log has verified the signature on a decision with this digest, if it has one.
	decision, err := attest.ParseApprovedDecision(sealed.Payload)
	if err != nil {
		return nil, err
	}
	statement := sealed.Digest()
	published := func(v ledger.View) bool { _, there := v.ApprovedDecision(statement); return there }
	err = s.judge(ctx, published, func(v ledger.View) error {
		c, err := s.approvedCase(v, decision.Approval, state)
		if err != nil {
			return err
		}
		d, there := v.ApprovedDecision(statement)
		if !there {
			_, err := s.stillApproved(v, c) // it names the cause for which the log refuses a decision
			return cmp.Or(err, refusal(bus.KindNotReady, "the published log has no valid decision %s about an approval", statement.Short()))
		}
		w, err = s.orderApproved(v, c, d)
		return err
	})
	return w, err
}

// orderApproved makes the warrant for a logged decision.
func (s *Signer) orderApproved(v ledger.View, c *approvedCase, d translog.ApprovedState) (*approvedWarrant, error) {
	w := &approvedWarrant{named: d, state: c.state, warrant: warrant{
		suite: c.suite.Name, decided: d.Decision.Decided, checkMaySign: (*policy.Suite).MaySignApproved, promisedOther: errBeingSigned,
		logged: logged{Decision: stop.Approved(v.Follower, d), late: d.Late, advice: errors.New("approve it again")},
	}}
	w.checkNotStopped = func(v ledger.View) error { return cmp.Or(stop.Approval(v.Follower, d), stillNamable(v, w.named)) }
	// A signature that exists is given again, so that the log can explain the device's count.
	// The log alone does not prove that it exists: a key of any earlier policy can say so.
	p, _ := s.promises.Given(d.Decision.Certificate, c.approval.SHA512)
	w.signed = p.Statement == d.Statement && (d.Signed || s.made.has(w.order().subject()))
	var err error
	if w.signed {
		w.certificate, err = s.certificateAgain(c, d.Decision.Certificate)
	} else {
		w.certificate, err = s.stillDecided(v, c, d)
	}
	if err != nil {
		return nil, err
	}
	earlier, promised, err := s.promisedApproved(v, d.Decision.Certificate, c.approval)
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

// stillNamable refuses the decision that the one signature over some bytes names, if it rests on a
// stolen key. A new approval cannot help: the evidence of the signature has only this decision.
func stillNamable(v ledger.View, d translog.ApprovedState) error {
	if err := cmp.Or(stop.Approval(v.Follower, d), stop.Approved(v.Follower, d).Stolen(v.Chain().Newest())); err != nil {
		return refusal(bus.KindDenied, "%w; a certificate signs the same bytes on only one decision, so approve other bytes, or rotate the key for approvals", err)
	}
	return nil
}

// certificateAgain returns the certificate for a signature that exists already, as long as
// the newest policy lets it sign by approval.
func (s *Signer) certificateAgain(c *approvedCase, fingerprint string) (Certificate, error) {
	if err := c.suite.MaySignApproved(fingerprint); err != nil {
		return Certificate{}, refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	certificate, usable := s.certificate(fingerprint)
	if !usable {
		return Certificate{}, s.unheld(fingerprint)
	}
	return certificate, nil
}

// stillDecided refuses an unsigned decision that the signer would not make now, and returns its
// certificate. A conflict has the coordinator ask for a new decision.
func (s *Signer) stillDecided(v ledger.View, c *approvedCase, state translog.ApprovedState) (Certificate, error) {
	if _, err := s.stillApproved(v, c); err != nil {
		return Certificate{}, err
	}
	d := state.Decision
	switch other, signed := v.SignedByApproval(c.approval.SHA512, d.Certificate); {
	case state.Late || d.Policy != c.version.Digest:
		return Certificate{}, refusal(bus.KindConflict, "policy %d of the decision has ended; the approval must be decided again under policy %d", d.PolicySerial, c.version.Serial)
	case signed:
		return Certificate{}, refusal(bus.KindConflict, "the same bytes were signed on the decision at log entry %d, and get no second signature", other.Index)
	}
	certificate, err := s.approvedCertificate(c.suite, c.at)
	if err == nil && certificate.fingerprint() != d.Certificate {
		err = refusal(bus.KindConflict, "the decision names certificate %s, but %s signs; the approval must be decided again", d.Certificate, certificate.fingerprint())
	}
	return certificate, err
}

// promisedApproved returns the decision that a certificate's one signature over the approved bytes
// names, if one was promised.
func (s *Signer) promisedApproved(v ledger.View, certificate string, a attest.SigningApproval) (d translog.ApprovedState, promised bool, _ error) {
	p, promised := s.promises.Given(certificate, a.SHA512)
	if !promised || v.Lost(p.Statement) {
		return d, false, nil
	}
	d, there := v.ApprovedDecision(p.Statement)
	if !there || d.Late {
		return d, true, refusal(bus.KindDenied, "%s: its one signature by certificate %s names decision %s, %s", a.Subject(), certificate, p.Statement, notInThisLog)
	}
	return d, true, stillNamable(v, d)
}
