package signer

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// SignApproved has the device sign an approved file or Git tag whose decision is in the log. The
// same call gives the same bytes again. If the signer has promised an earlier decision about these
// bytes, the signature and the statement about it name that one.
func (s *Signer) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	w, err := s.approvedWarrant(ctx, decision, state)
	if err == nil {
		err = s.promiseApproved(w.named)
	}
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	d := w.named.Decision
	log := s.log.With(slog.Any("approval", d.Approval.Digest()), slog.Any("decision", w.named.Statement))
	signature, err := s.made.signature(ctx, approvedSubject(w.named), func() ([]byte, error) { return s.askApproved(ctx, w) })
	if err != nil {
		s.metrics.failed.Inc()
		log.ErrorContext(ctx, "signing failed", slog.Any("reason", err))
		return bus.SignReply{Error: answer(err)}
	}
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
	log.InfoContext(ctx, "signed by approval", slog.String("subject", w.named.Approval.Subject()), slog.String("certificate", d.Certificate))
	return bus.SignReply{Signatures: [][]byte{signature}, Made: made, Certificate: w.certificate.Certificate.Binary()}
}

func approvedSubject(d translog.ApprovedState) string {
	return subjectOf(d.Decision.Certificate, d.Approval.SHA512, d.Statement)
}

// approvedWarrant is the permission to sign one approved file or tag. Nothing approved reaches the
// device without one, and [Signer.approvedWarrant] is the way to it.
type approvedWarrant struct {
	named       translog.ApprovedState // the decision that the signature names
	certificate Certificate
	state       attest.State
}

// approvedWarrant finds the decision in the signer's copy of the log, and judges its approval once
// more: a withdrawal or its end may have come since.
func (s *Signer) approvedWarrant(ctx context.Context, sealed *attest.Envelope, state attest.State) (*approvedWarrant, error) {
	if sealed == nil {
		return nil, refusal(bus.KindInvalid, "decision missing")
	}
	// The log has verified the signature on a decision with this digest, if it has one.
	decision, err := attest.ParseApprovedDecision(sealed.Payload)
	if err != nil {
		return nil, err
	}
	statement, w := sealed.Digest(), &approvedWarrant{}
	logged := func(v ledger.View) bool { _, there := v.ApprovedDecision(statement); return there }
	err = s.judge(ctx, logged, func(v ledger.View) error {
		c, err := s.approvedCase(v, decision.Approval, state)
		if err != nil {
			return err
		}
		w.state = c.state
		d, there := v.ApprovedDecision(statement)
		// A signature that exists is given again, so that the log can explain the device's count.
		// The log alone does not prove that it exists: a key of any earlier policy can say so.
		p, _ := s.promises.Given(decision.Certificate, c.approval.SHA512)
		if there && p.Statement == statement && (d.Signed || s.made.has(approvedSubject(d))) {
			w.named = d
			w.certificate, err = s.certificateAgain(c, decision.Certificate)
			return err
		}
		// This comes first, because it names the cause for which the log refuses a decision.
		if _, err := s.stillApproved(v, c); err != nil {
			return err
		}
		if !there {
			return refusal(bus.KindNotReady, "the published log has no valid decision %s about an approval", statement.Short())
		}
		if w.certificate, err = s.stillDecided(v, c, d); err != nil {
			return err
		}
		var promised bool
		if w.named, promised, err = s.promisedApproved(v, decision.Certificate, c.approval); !promised {
			w.named = d
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return w, nil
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
func (s *Signer) stillDecided(v ledger.View, c *approvedCase, logged translog.ApprovedState) (Certificate, error) {
	d := logged.Decision
	switch other, signed := v.SignedByApproval(c.approval.SHA512, d.Certificate); {
	case logged.Late || d.Policy != c.version.Digest:
		return Certificate{}, refusal(bus.KindConflict, "policy %d of the decision has ended; the approval must be decided again under policy %d", d.PolicySerial, c.version.Serial)
	case signed:
		return Certificate{}, refusal(bus.KindConflict, "the same bytes were signed on the decision at log entry %d, and get no second signature", other.Index)
	case d.Decided > c.at.Add(MaxClockSkew):
		return Certificate{}, refusal(bus.KindNotReady, "decision is from %v, which is later than the signer's clock (%v)", d.Decided, c.at)
	}
	// The signature has the time of the decision, and its users need a certificate that is valid now.
	var certificate Certificate
	for _, at := range []attest.Time{c.at, d.Decided} {
		var err error
		if certificate, err = s.approvedCertificate(c.suite, at); err != nil {
			return Certificate{}, err
		}
		if first := certificate.Certificate.Fingerprint(); first != d.Certificate {
			return Certificate{}, refusal(bus.KindConflict, "the decision names certificate %s, but %s signs; the approval must be decided again", d.Certificate, first)
		}
	}
	return certificate, nil
}

// promisedApproved returns the decision that a certificate's one signature over the approved bytes
// names, if one was promised.
func (s *Signer) promisedApproved(v ledger.View, certificate string, a attest.SigningApproval) (d translog.ApprovedState, promised bool, _ error) {
	p, promised := s.promises.Given(certificate, a.SHA512)
	if !promised {
		return d, false, nil
	}
	d, there := v.ApprovedDecision(p.Statement)
	if !there || d.Late {
		return d, true, refusal(bus.KindDenied, "%s: its one signature by certificate %s names decision %s, %s", a.Subject(), certificate, p.Statement, notInThisLog)
	}
	return d, true, nil
}

// promiseApproved makes durable which decision the signature will name.
func (s *Signer) promiseApproved(d translog.ApprovedState) error {
	err := s.give(d.Decision.Certificate, promise.Promise{
		SHA512: d.Approval.SHA512, Decision: promise.Decision{Release: d.Decision.Approval.Digest(), Statement: d.Statement},
	})
	if errors.Is(err, promise.ErrOther) { // between the look at the log and now
		return refusal(bus.KindNotReady, "the same bytes are being signed on another decision: %w", err)
	}
	return err
}

// askApproved has the device make the signature of a warrant.
func (s *Signer) askApproved(ctx context.Context, w *approvedWarrant) ([]byte, error) {
	d, a := w.named.Decision, w.named.Approval
	s.metrics.asked.Inc()
	signature, err := openpgp.SignState(w.certificate.Certificate, key.Signer(ctx, w.certificate.Key), w.state, uint64(a.Size), a.SHA512, openpgp.Options{
		Created: d.Decided.Time(), Notations: evidence.ApprovedNotations(a.Log, w.named.Statement, d, a.SHA512),
	})
	if err == nil {
		s.counted(d.Certificate, a.SHA512)
	}
	return signature, err
}
