package signer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// indexWarrant is the [warrant] for one repository index: the verified permission to sign
// it, with an [order] that describes each signature.
type indexWarrant struct {
	warrant

	decision     translog.IndexState
	certificates []Certificate // two while a key is replaced, if the format allows that; otherwise one
}

// signIndex returns the signatures of an index whose decision is in the log.
func (s *Signer) signIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) (bus.SignReply, error) {
	w, err := s.indexWarrant(ctx, request, decision)
	if err != nil {
		return bus.SignReply{}, err
	}
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return bus.SignReply{}, err
	}
	first, err := s.sealIndexSignatures(w, w.certificates[0], signatures)
	if err != nil {
		return bus.SignReply{}, err
	}
	reply := bus.SignReply{Signatures: first.Signatures, Made: first.Made, Certificate: first.Certificate}
	if len(w.certificates) > 1 {
		reply.Second, err = s.sealIndexSignatures(w, w.certificates[1], signatures)
		if err != nil {
			return bus.SignReply{}, err
		}
	}
	d := w.decision.Decision
	s.signedIndexes.Store(indexName{d.Suite, d.Index}, w.decision.Statement)
	s.logger.InfoContext(ctx, "index signed", slog.String("suite", d.Suite), slog.String("index", d.Index), slog.Any("decision", w.decision.Statement))
	return reply, nil
}

// sealIndexSignatures selects the signatures of the certificate c from signatures, which
// has one element for each of w.orders. It returns them with the signed statement that
// reports them to the log.
func (s *Signer) sealIndexSignatures(w *indexWarrant, c Certificate, signatures [][]byte) (*bus.IndexSignatures, error) {
	out := &bus.IndexSignatures{Certificate: c.encoded()}
	report := attest.IndexSigned{Signer: s.key.Name(), Decision: w.decision.Statement, LogIndex: w.decision.Index, Certificate: c.fingerprint()}
	for i, o := range w.orders {
		if o.certificate == report.Certificate {
			out.Signatures = append(out.Signatures, signatures[i])
			report.Signatures = append(report.Signatures, attest.IndexSignature{Kind: o.kind, Signature: attest.SHA256(signatures[i])})
		}
	}
	var err error
	out.Made, err = report.Seal(s.key)
	if err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(out.Made, s.key.VerifierKey))
	return out, nil
}

// indexWarrant finds decision in the log, reads its index again, and returns the warrant to
// sign the index. The decision alone is not enough, because a thief of the signer's
// statement key could have forged it. So the warrant's checkNotStopped, which
// [Signer.execute] calls, evaluates all packages again before the device signs, and once
// more afterwards if the log's size has changed.
func (s *Signer) indexWarrant(ctx context.Context, request *attest.Envelope, decision attest.Digest) (*indexWarrant, error) {
	w := &indexWarrant{}
	isPublished := func(v ledger.View) bool {
		_, found := v.IndexDecision(decision)
		return found
	}
	c, err := s.openIndexCase(ctx, request, isPublished, func(c *indexCase, v ledger.View) (err error) {
		w.loggedDecision, err = c.findDecision(v, decision)
		return err
	})
	if err != nil {
		return nil, err
	}
	requested, earlier, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := s.downloadSuspectVotes(ctx, c, requested); err != nil {
		return nil, err
	}
	named, err := c.certificatesOfBothPolicies(w.Policy)
	if err != nil {
		return nil, err
	}
	// findDecision has checked that the requested decision is the newest about this
	// index.
	w.decision = c.newest
	w.suite = c.suite.Name
	w.decided = c.newest.Decision.Decided
	w.checkMaySign = c.checkMaySign
	w.promisedOther = errSignedBefore

	// The first call always evaluates the packages. The second does so only if the log's
	// size has changed, because evaluating a large index locks the signer's copy of the log
	// for a quarter of a second.
	var judgedLogSize int64
	w.checkNotStopped = func(v ledger.View) error {
		if v.Size() == judgedLogSize {
			return nil
		}
		judgedLogSize = v.Size()
		// Update the case to the present time and log, and repeat its checks.
		c.at = attest.At(s.now())
		if err := c.verifyRequest(request, v); err != nil {
			return err
		}
		if _, err := c.findDecision(v, decision); err != nil {
			return err
		}
		stolen, err := s.stolenPackages(v, c, requested)
		if err != nil {
			return err
		}
		if err := stolen.CheckDecided(); err != nil {
			return refusal(bus.KindDenied, "%w", err)
		}
		return c.checkDecisionMatchesIndex(v, requested, earlier)
	}

	w.certificates, err = s.usableCertificates(named, requested.index.Format.SeveralSigners, w.decided)
	if err != nil {
		return nil, err
	}
	w.addOrders(requested.index)
	return w, nil
}

// addOrders adds an order for each certificate and each kind of signature that the index's
// format has.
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

// findDecision looks up decision in the log, and checks that:
//
//   - it is about this request;
//   - it is the newest decision about the index;
//   - the same file was not signed under another decision;
//   - it is still valid.
//
// It also resets c.before and c.signed to the indexes that precede the decision.
func (c *indexCase) findDecision(v ledger.View, decision attest.Digest) (loggedDecision, error) {
	state, found := v.IndexDecision(decision)
	if !found {
		return loggedDecision{}, refusal(bus.KindNotReady, "the published log has no valid decision %s about an index", decision.Short())
	}
	d := state.Decision
	if d.Request != c.digest || d.File != c.request.File {
		return loggedDecision{}, refusal(bus.KindDenied, "decision %s is about another request", decision.Short())
	}
	// A signature on an older decision would let the repository move back.
	if c.newest.Statement != decision {
		return loggedDecision{}, refusal(bus.KindConflict, "a later decision about index %s of %s is in the log, at entry %d", c.rules.Name, c.suite.Name, c.newest.Index)
	}
	if v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, decision) {
		return loggedDecision{}, errSignedBefore
	}
	if err := c.findEarlierIndexes(v, d.Previous); err != nil {
		return loggedDecision{}, err
	}
	return c.validDecision(v, d)
}

// validDecision checks d, the newest decision about the index, and returns its description
// for a warrant. It returns a refusal if d fails [loggedDecision.checkDecision], if its
// policy is not in force any more, or if the newest policy names none of its certificates.
// These refusals wrap [indexformat.ErrLaterDate], which tells the publisher to write the
// index again.
func (c *indexCase) validDecision(v ledger.View, d attest.IndexDecision) (loggedDecision, error) {
	decidedUnder, known := v.Chain().ByDigest(d.Policy)
	if !known {
		return loggedDecision{}, refusal(bus.KindDenied, "policy %d of the decision is not known", d.PolicySerial)
	}
	logged := loggedDecision{
		Decision: blocked.Decision{Policy: decidedUnder, Entry: c.newest.Index, Signer: d.Signer, Publisher: c.request.Publisher},
		late:     c.newest.Late,
		advice:   indexformat.ErrLaterDate,
	}
	if err := logged.checkDecision(c.version); err != nil {
		return loggedDecision{}, err
	}
	// Verifiers judge the evidence of an index by the policy of its decision.
	if err := decidedUnder.InForce(c.at); err != nil {
		return loggedDecision{}, refusal(bus.KindDenied, "%w; %w", err, indexformat.ErrLaterDate)
	}
	named, err := c.certificatesOfBothPolicies(decidedUnder)
	if err != nil {
		return loggedDecision{}, err
	}
	if len(named) == 0 {
		return loggedDecision{}, refusal(bus.KindDenied, "policy %d names another certificate for it than policy %d, under which it was decided; %w",
			c.version.Serial, decidedUnder.Serial, indexformat.ErrLaterDate)
	}
	return logged, nil
}

// checkDecisionMatchesIndex evaluates the index again. It returns a refusal if the index no
// longer passes, or if the newest decision misstates its dates or its number of packages,
// overstates their coverage, or omits packages that left the index.
func (c *indexCase) checkDecisionMatchesIndex(v ledger.View, requested *repository, earlier earlierIndexes) error {
	result := c.evaluate(v, requested, earlier)
	if result.Refused > 0 {
		return refusal(bus.KindDenied, "since index %s of %s was decided, %d packages may not be listed any more, the first is %s",
			c.rules.Name, c.suite.Name, result.Refused, result.Problems[0])
	}
	if err := c.checkHeader(requested, earlier); err != nil {
		return err
	}
	d := c.newest.Decision
	date, validUntil := requested.index.Dates.Recorded()
	if d.Date != date || d.ValidUntil != validUntil {
		return c.refuseFalseDecision("has other dates than the index")
	}
	// A package is covered if the log has a decision to sign it. More packages can have
	// become covered since, so the decision may count fewer, but not more. Overstated
	// applies the same rule to the packages whose relations, such as dependencies, were
	// compared with the rebuilders' votes.
	if d.Counts.Packages != result.Counts.Packages || d.Counts.Covered > result.Counts.Covered || result.Overstated(d.Counts) {
		return c.refuseFalseDecision("counts other packages than the index has")
	}
	if result.Omitted(v, c.newest.Statement) {
		return c.refuseFalseDecision("omits packages that left the index")
	}
	return nil
}

// refuseFalseDecision returns the refusal of a decision that misdescribes its index.
func (c *indexCase) refuseFalseDecision(fault string) error {
	return refusal(bus.KindDenied, "the decision about index %s of %s %s; write the index again, and unless the policy changed or relations were voted on meanwhile, "+
		"treat statement key %q as stolen", c.rules.Name, c.suite.Name, fault, c.newest.Decision.Signer)
}

// certificatesOfBothPolicies returns the certificates that decidedUnder, the policy of a
// decision, names for the index, and that the newest policy still names.
func (c *indexCase) certificatesOfBothPolicies(decidedUnder *policy.Version) ([]policy.Certificate, error) {
	suiteThen, err := decidedUnder.Suite(c.suite.Name)
	if err != nil {
		return nil, err
	}
	wasRemoved := func(named policy.Certificate) bool { return c.checkMaySign(c.suite, named.Fingerprint) != nil }
	return slices.DeleteFunc(suiteThen.IndexCertificates(c.rules.Name), wasRemoved), nil
}

// checkMaySign refuses a certificate unless the suite names it for this index. The error
// wraps [indexformat.ErrLaterDate], which tells the publisher to write the index again and
// so get a decision under the newest policy.
func (c *indexCase) checkMaySign(suite *policy.Suite, fingerprint string) error {
	for _, named := range suite.IndexCertificates(c.request.Index) {
		if named.Fingerprint == fingerprint {
			return nil
		}
	}
	return fmt.Errorf("certificate %s does not sign index %s; %w", fingerprint, c.request.Index, indexformat.ErrLaterDate)
}
