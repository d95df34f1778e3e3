package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// indexWarrant permits the signatures of one repository index.
type indexWarrant struct {
	warrant

	decision     translog.IndexState
	certificates []Certificate // one or two; the orders of each follow one another
}

func (s *Signer) signIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) (bus.SignReply, error) {
	w, err := s.indexWarrant(ctx, request, decision)
	if err != nil {
		return bus.SignReply{}, err
	}
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return bus.SignReply{}, err
	}
	first, err := s.indexStatement(w, w.certificates[0], signatures)
	if err != nil {
		return bus.SignReply{}, err
	}
	reply := bus.SignReply{Signatures: first.Signatures, Made: first.Made, Certificate: first.Certificate}
	if len(w.certificates) > 1 {
		if reply.Second, err = s.indexStatement(w, w.certificates[1], signatures); err != nil {
			return bus.SignReply{}, err
		}
	}
	d := w.decision.Decision
	s.signedIndexes.Store([2]string{d.Suite, d.Index}, w.decision.Statement)
	s.logger.InfoContext(ctx, "index signed", slog.String("suite", d.Suite), slog.String("index", d.Index), slog.Any("decision", w.decision.Statement))
	return reply, nil
}

// indexStatement returns those of a warrant's signatures that are by one certificate, and the
// statement about them.
func (s *Signer) indexStatement(w *indexWarrant, c Certificate, signatures [][]byte) (*bus.IndexSignatures, error) {
	out := &bus.IndexSignatures{Certificate: c.encoded()}
	made := attest.IndexSigned{Signer: s.key.Name(), Decision: w.decision.Statement, LogIndex: w.decision.Index, Certificate: c.fingerprint()}
	for i, o := range w.orders {
		if o.certificate == made.Certificate {
			out.Signatures = append(out.Signatures, signatures[i])
			made.Signatures = append(made.Signatures, attest.IndexSignature{Kind: o.kind, Signature: attest.SHA256(signatures[i])})
		}
	}
	var err error
	if out.Made, err = made.Seal(s.key); err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(out.Made, s.key.VerifierKey))
	return out, nil
}

// indexWarrant requires that the decision is the newest about its index, and that the packages are
// still allowed. That the decision says so is not enough, since a statement key can get out.
func (s *Signer) indexWarrant(ctx context.Context, request *attest.Envelope, decision attest.Digest) (*indexWarrant, error) {
	w := &indexWarrant{}
	published := func(v ledger.View) bool { _, there := v.IndexDecision(decision); return there }
	c, err := s.indexCase(ctx, request, published, func(c *indexCase, v ledger.View) (err error) {
		w.logged, err = c.decidedAs(v, decision)
		return err
	})
	if err != nil {
		return nil, err
	}
	now, before, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	named, err := c.stillNamed(w.Policy)
	if err != nil {
		return nil, err
	}
	w.decision = c.newest
	w.suite = c.suite.Name
	w.decided = c.newest.Decision.Decided
	w.checkMaySign = c.checkMaySign
	w.promisedOther = errSignedBefore
	var judged int64 // size of the log
	w.checkNotStopped = func(v ledger.View) error {
		if v.Size() == judged { // a large index takes long to judge
			return nil
		}
		judged = v.Size()
		c.at = attest.At(s.now())
		if err := c.bind(request, v); err != nil {
			return err
		}
		if _, err := c.decidedAs(v, decision); err != nil {
			return err
		}
		return c.confirm(v, now, before)
	}
	if w.certificates, err = s.usableCertificates(named, now.index.Format.SeveralSigners, w.decided); err != nil {
		return nil, err
	}
	w.addOrders(now.index)
	return w, nil
}

// addOrders orders, from each certificate, every signature that the format of the index has.
func (w *indexWarrant) addOrders(index *indexfile.Index) {
	d, statement := w.decision.Decision, w.decision.Statement
	for _, c := range w.certificates {
		for _, kind := range index.Format.Kinds() {
			w.orders = append(w.orders, order{
				name:        "index " + d.Index,
				certificate: c.fingerprint(),
				kind:        kind,
				promise:     promise.Promise{SHA512: d.File.SHA512, Decision: promise.Decision{Release: d.Request, Statement: statement}},
				created:     d.Decided,
				notations:   evidence.Notations(w.Policy.Log.Origin, statement, attest.GroundCoverage, d.File.SHA512),
				logged:      w.decision.Signed,
				index:       index.Content,
			})
		}
	}
}

// decidedAs requires that a decision is about the request, is the newest about its index, and can
// still be signed on.
func (c *indexCase) decidedAs(v ledger.View, decision attest.Digest) (logged, error) {
	state, there := v.IndexDecision(decision)
	d := state.Decision
	switch {
	case !there:
		return logged{}, refusal(bus.KindNotReady, "the published log has no valid decision %s about an index", decision.Short())
	case d.Request != c.digest || d.File != c.request.File:
		return logged{}, refusal(bus.KindDenied, "decision %s is about another request", decision.Short())
	case c.newest.Statement != decision:
		return logged{}, refusal(bus.KindConflict, "a later decision about index %s of %s is in the log, at entry %d", c.rules.Name, c.suite.Name, c.newest.Index)
	case v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, decision):
		return logged{}, errSignedBefore
	}
	if err := c.follow(v, d.Previous); err != nil {
		return logged{}, err
	}
	return c.stillValid(v, d)
}

// confirm compares the newest decision with the index itself, and with a new evaluation of it.
func (c *indexCase) confirm(v ledger.View, now *repository, e earlier) error {
	d, result := c.newest.Decision, c.evaluate(v, now, e)
	if result.Refused > 0 {
		return refusal(bus.KindDenied, "since index %s of %s was decided, %d packages may not be listed any more, the first is %s",
			c.rules.Name, c.suite.Name, result.Refused, result.Problems[0])
	}
	if err := c.checkHeader(now, e); err != nil {
		return err
	}
	var wrong string
	switch date, until := now.index.Dates.Recorded(); {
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
// newest policy has replaced. It must be the newest about its index.
func (c *indexCase) stillValid(v ledger.View, d attest.IndexDecision) (logged, error) {
	under, known := v.Chain().ByDigest(d.Policy)
	if !known {
		return logged{}, refusal(bus.KindDenied, "policy %d of the decision is not known", d.PolicySerial)
	}
	l := logged{
		Decision: stop.Decision{Policy: under, Entry: c.newest.Index, Signer: d.Signer, Publisher: c.request.Publisher},
		late:     c.newest.Late, advice: indexformat.ErrLaterDate,
	}
	if err := l.checkDecision(c.version); err != nil {
		return logged{}, err
	}
	// Evidence is judged by the decision's own policy.
	if err := under.InForce(c.at); err != nil {
		return logged{}, refusal(bus.KindDenied, "%w; %w", err, indexformat.ErrLaterDate)
	}
	named, err := c.stillNamed(under)
	if err != nil {
		return logged{}, err
	}
	if len(named) == 0 {
		return logged{}, refusal(bus.KindDenied, "policy %d names another certificate for it than policy %d, under which it was decided; %w", c.version.Serial, under.Serial, indexformat.ErrLaterDate)
	}
	return l, nil
}
