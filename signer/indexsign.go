package signer

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/indexformat"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// indexWarrant is the permission to sign one repository index. Nothing about an
// index reaches the device without one, and [Signer.indexWarrant] is the way to it.
type indexWarrant struct {
	decision    translog.IndexState
	origin      string // of the log
	certificate Certificate
	index       *indexformat.Index
}

func (s *Signer) signIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) (bus.SignReply, error) {
	w, err := s.indexWarrant(ctx, request, decision)
	if err != nil {
		return bus.SignReply{}, err
	}
	d, certificate := w.decision.Decision, w.certificate.Certificate
	err = s.promises.Give(certificate.Fingerprint(), []promise.Promise{{
		SHA512: d.File.SHA512, Decision: promise.Decision{Release: d.Request, Statement: w.decision.Statement},
	}})
	switch {
	case errors.Is(err, promise.ErrOther):
		return bus.SignReply{}, refusal(bus.KindDenied, "%w: %w", errSignedBefore, err)
	case err != nil:
		return bus.SignReply{}, refusal(bus.KindUnavailable, "%w", err)
	}
	reply := bus.SignReply{Certificate: certificate.Binary()}
	made := attest.IndexSigned{
		Signer: s.key.Name(), Decision: w.decision.Statement, LogIndex: w.decision.Index, Certificate: certificate.Fingerprint(),
	}
	for _, wanted := range w.index.Format.Signatures {
		kind := wanted.Kind()
		subject := subjectOf(certificate.Fingerprint(), d.File.SHA512, w.decision.Statement) + string(kind)
		signature, err := s.made.signature(ctx, subject, func() ([]byte, error) { return s.askIndex(ctx, w, wanted) })
		if err != nil {
			s.metrics.failed.Inc()
			return bus.SignReply{}, err
		}
		reply.Signatures = append(reply.Signatures, signature)
		made.Signatures = append(made.Signatures, attest.IndexSignature{Kind: kind, Signature: attest.SHA256(signature)})
	}
	if reply.Made, err = made.Seal(s.key); err != nil {
		return bus.SignReply{}, err
	}
	s.ledger.Own(translog.OwnLeaf(reply.Made, s.key.VerifierKey))
	s.signedIndexes.Store([2]string{d.Suite, d.Index}, w.decision.Statement)
	s.log.InfoContext(ctx, "index signed", slog.String("suite", d.Suite), slog.String("index", d.Index), slog.Any("decision", w.decision.Statement))
	return reply, nil
}

// askIndex has the device make one signature over an index.
func (s *Signer) askIndex(ctx context.Context, w *indexWarrant, wanted indexformat.Signature) ([]byte, error) {
	d := w.decision.Decision
	s.metrics.asked.Inc()
	signature, err := wanted.Sign(w.certificate.Certificate, key.Signer(ctx, w.certificate.Key), w.index.Content, openpgp.Options{
		Created: d.Decided.Time(), Notations: evidence.Notations(w.origin, w.decision.Statement, attest.GroundCoverage, d.File.SHA512),
	})
	if err == nil {
		s.counted(w.certificate.Certificate.Fingerprint(), d.File.SHA512)
	}
	return signature, err
}

// indexWarrant looks at the log once more: the decision must be the newest about its
// index, and the packages must still be allowed. That the decision says so is not
// enough, since a statement key can get out.
func (s *Signer) indexWarrant(ctx context.Context, request *attest.Envelope, decision attest.Digest) (*indexWarrant, error) {
	logged := func(v ledger.View) bool { _, there := v.IndexDecision(decision); return there }
	w := &indexWarrant{}
	look := func(c *indexCase, v ledger.View) error {
		var there bool
		if w.decision, there = v.IndexDecision(decision); !there {
			return refusal(bus.KindNotReady, "the published log has no valid decision %s about an index", decision.Short())
		}
		if d := w.decision.Decision; d.Request != c.digest || d.File != c.request.File {
			return refusal(bus.KindDenied, "decision %s is about another request", decision.Short())
		}
		if c.newest.Statement != decision {
			return refusal(bus.KindConflict, "a later decision about index %s of %s is in the log, at entry %d", c.rules.Name, c.suite.Name, c.newest.Index)
		}
		if v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, decision) {
			return errSignedBefore
		}
		if err := c.follow(v, w.decision.Decision.Previous); err != nil {
			return err
		}
		under, err := c.stillValid(v, w.decision.Decision)
		if err == nil {
			w.origin = under.Log.Origin
		}
		return err
	}
	c, err := s.indexCase(ctx, request, logged, look)
	if err != nil {
		return nil, err
	}
	now, before, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	w.index = now.index
	if w.certificate, err = s.indexCertificate(c); err != nil {
		return nil, err
	}
	_, err = s.indexCase(ctx, request, logged, func(c *indexCase, v ledger.View) error {
		if err := look(c, v); err != nil {
			return err
		}
		return c.confirm(v, now, before)
	})
	return w, err
}

// confirm compares the newest decision with the index itself, and with a new evaluation of it.
func (c *indexCase) confirm(v ledger.View, now *repository, e earlier) error {
	d, result := c.newest.Decision, c.evaluate(v, now, e)
	if result.Refused > 0 {
		return refusal(bus.KindDenied, "since index %s of %s was decided, %d packages may not be listed any more, the first is %s",
			c.rules.Name, c.suite.Name, result.Refused, result.Problems[0])
	}
	if err := c.fits(now, e); err != nil {
		return err
	}
	var wrong string
	switch date, until := now.index.Dates.Recorded(); {
	case d.Decided > c.at.Add(MaxClockSkew):
		return refusal(bus.KindNotReady, "decision is from %v, which is later than the signer's clock (%v)", d.Decided, c.at)
	case d.Date != date || d.ValidUntil != until:
		wrong = "has other dates than the index"
	case d.Counts.Packages != result.Counts.Packages || d.Counts.Covered > result.Counts.Covered:
		wrong = "counts other packages than the index has"
	case result.Omitted(v, c.newest.Statement):
		wrong = "omits packages that left the index"
	default:
		return nil
	}
	return refusal(bus.KindDenied, "the decision about index %s of %s %s; write the index again, and unless the policy changed meanwhile, "+
		"treat statement key %q as stolen", c.rules.Name, c.suite.Name, wrong, d.Signer)
}

// stillValid refuses a decision whose policy has ended, or whose statement key or certificate the
// newest policy has replaced. It returns the decision's policy.
func (c *indexCase) stillValid(v ledger.View, d attest.IndexDecision) (*policy.Version, error) {
	under, known := v.Chain().ByDigest(d.Policy)
	if !known {
		return nil, refusal(bus.KindDenied, "policy %d of the decision is not known", d.PolicySerial)
	}
	if err := stillTrusted(d.Signer, under, c.version); err != nil {
		return nil, err
	}
	// Evidence is judged by the decision's own policy.
	again := "write index " + c.rules.Name + " of " + c.suite.Name + " again, with a later Date"
	if err := under.InForce(c.at); err != nil {
		return nil, refusal(bus.KindDenied, "%w; %s", err, again)
	}
	suite, err := under.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	before, err := suite.IndexCertificate(d.Index)
	if err != nil {
		return nil, err
	}
	if after, err := c.suite.IndexCertificate(d.Index); err != nil || after.Fingerprint != before.Fingerprint {
		return nil, refusal(bus.KindDenied, "policy %d names another certificate for it than policy %d, under which it was decided; %s", c.version.Serial, under.Serial, again)
	}
	return under, nil
}
