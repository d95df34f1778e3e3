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
	decision     translog.IndexState
	origin       string        // of the log
	certificates []Certificate // one or two
	index        *indexformat.Index
}

func (s *Signer) signIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) (bus.SignReply, error) {
	w, err := s.indexWarrant(ctx, request, decision)
	if err != nil {
		return bus.SignReply{}, err
	}
	// All promises come first: a signature is of no use if the other one cannot be made.
	for _, c := range w.certificates {
		if err := s.promiseIndex(w, c); err != nil {
			return bus.SignReply{}, err
		}
	}
	first, err := s.signIndexWith(ctx, w, w.certificates[0])
	if err != nil {
		return bus.SignReply{}, err
	}
	reply := bus.SignReply{Signatures: first.Signatures, Made: first.Made, Certificate: first.Certificate}
	if len(w.certificates) > 1 {
		if reply.Second, err = s.signIndexWith(ctx, w, w.certificates[1]); err != nil {
			return bus.SignReply{}, err
		}
	}
	d := w.decision.Decision
	s.signedIndexes.Store([2]string{d.Suite, d.Index}, w.decision.Statement)
	s.log.InfoContext(ctx, "index signed", slog.String("suite", d.Suite), slog.String("index", d.Index), slog.Any("decision", w.decision.Statement))
	return reply, nil
}

// promiseIndex makes durable which decision the signatures of a certificate will name.
func (s *Signer) promiseIndex(w *indexWarrant, c Certificate) error {
	d := w.decision.Decision
	err := s.give(c.Certificate.Fingerprint(), promise.Promise{
		SHA512: d.File.SHA512, Decision: promise.Decision{Release: d.Request, Statement: w.decision.Statement},
	})
	if errors.Is(err, promise.ErrOther) {
		return refusal(bus.KindDenied, "%w: %w", errSignedBefore, err)
	}
	return err
}

// signIndexWith returns the signatures of one certificate, and the statement about them.
func (s *Signer) signIndexWith(ctx context.Context, w *indexWarrant, c Certificate) (*bus.IndexSignatures, error) {
	fingerprint := c.Certificate.Fingerprint()
	out := &bus.IndexSignatures{Certificate: c.Certificate.Binary()}
	made := attest.IndexSigned{Signer: s.key.Name(), Decision: w.decision.Statement, LogIndex: w.decision.Index, Certificate: fingerprint}
	for _, wanted := range w.index.Format.Signatures {
		kind := wanted.Kind()
		subject := subjectOf(fingerprint, w.decision.Decision.File.SHA512, w.decision.Statement) + string(kind)
		signature, err := s.made.signature(ctx, subject, func() ([]byte, error) { return s.askIndex(ctx, w, c, wanted) })
		if err != nil {
			s.metrics.failed.Inc()
			return nil, err
		}
		out.Signatures = append(out.Signatures, signature)
		made.Signatures = append(made.Signatures, attest.IndexSignature{Kind: kind, Signature: attest.SHA256(signature)})
	}
	var err error
	if out.Made, err = made.Seal(s.key); err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(out.Made, s.key.VerifierKey))
	return out, nil
}

// askIndex has the device make one signature over an index.
func (s *Signer) askIndex(ctx context.Context, w *indexWarrant, c Certificate, wanted indexformat.Signature) ([]byte, error) {
	d := w.decision.Decision
	s.metrics.asked.Inc()
	signature, err := wanted.Sign(c.Certificate, key.Signer(ctx, c.Key), w.index.Content, openpgp.Options{
		Created: d.Decided.Time(), Notations: evidence.Notations(w.origin, w.decision.Statement, attest.GroundCoverage, d.File.SHA512),
	})
	if err == nil {
		s.counted(c.Certificate.Fingerprint(), d.File.SHA512)
	}
	return signature, err
}

// indexWarrant looks at the log once more: the decision must be the newest about its
// index, and the packages must still be allowed. That the decision says so is not
// enough, since a statement key can get out.
func (s *Signer) indexWarrant(ctx context.Context, request *attest.Envelope, decision attest.Digest) (*indexWarrant, error) {
	logged := func(v ledger.View) bool { _, there := v.IndexDecision(decision); return there }
	w := &indexWarrant{}
	var named []policy.Certificate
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
		if err != nil {
			return err
		}
		w.origin = under.Log.Origin
		named, err = c.stillNamed(under)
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
	_, err = s.indexCase(ctx, request, logged, func(c *indexCase, v ledger.View) error {
		if err := look(c, v); err != nil {
			return err
		}
		return c.confirm(v, now, before)
	})
	if err != nil {
		return nil, err
	}
	w.certificates, err = s.usableCertificates(named, now.index.Format.SeveralSigners, w.decision.Decision.Decided)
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
	case d.Counts.Packages != result.Counts.Packages || d.Counts.Covered > result.Counts.Covered || result.Overstated(d.Counts):
		wrong = "counts other packages than the index has"
	case result.Omitted(v, c.newest.Statement):
		wrong = "omits packages that left the index"
	default:
		return nil
	}
	return refusal(bus.KindDenied, "the decision about index %s of %s %s; write the index again, and unless the policy changed or relations were voted on meanwhile, "+
		"treat statement key %q as stolen", c.rules.Name, c.suite.Name, wrong, d.Signer)
}

// stillValid refuses a decision whose policy has ended, or whose statement key or certificates the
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
	if c.newest.Late { // d is the newest decision
		return nil, refusal(bus.KindDenied, "the decision was logged after its policy %d had ended; %s", under.Serial, indexformat.LaterDate)
	}
	if err := under.InForce(c.at); err != nil {
		return nil, refusal(bus.KindDenied, "%w; %s", err, indexformat.LaterDate)
	}
	named, err := c.stillNamed(under)
	if err != nil {
		return nil, err
	}
	if len(named) == 0 {
		return nil, refusal(bus.KindDenied, "policy %d names another certificate for it than policy %d, under which it was decided; %s", c.version.Serial, under.Serial, indexformat.LaterDate)
	}
	return under, nil
}
