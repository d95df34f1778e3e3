package signer

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
)

// indexTime bounds the work on one request about an index. Coordinators wait a little
// longer.
const indexTime = 50 * time.Second

// CheckIndex judges the repository index of a request, and decides nothing.
func (s *Signer) CheckIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return s.answerIndex(ctx, func(ctx context.Context) (reply bus.SignReply, err error) {
		reply.Index, err = s.decideIndex(ctx, request, true)
		return reply, err
	})
}

// DecideIndex judges the repository index of a request. If the index follows its rule, the reply
// has the decision that it may be signed.
func (s *Signer) DecideIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return s.answerIndex(ctx, func(ctx context.Context) (reply bus.SignReply, err error) {
		reply.Index, err = s.decideIndex(ctx, request, false)
		return reply, err
	})
}

// SignIndex has the device sign a repository index whose decision is in the log. Everything that
// is signed follows from the decision, so the same call gives the same bytes again.
func (s *Signer) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) bus.SignReply {
	return s.answerIndex(ctx, func(ctx context.Context) (bus.SignReply, error) { return s.signIndex(ctx, request, decision) })
}

// answerIndex limits the time of the work on an index, and turns its error into a reply.
func (s *Signer) answerIndex(ctx context.Context, work func(context.Context) (bus.SignReply, error)) bus.SignReply {
	var reply bus.SignReply
	within, cancel := context.WithTimeout(ctx, indexTime)
	defer cancel()
	err := s.guard(ctx, func() (err error) {
		reply, err = work(within)
		return err
	})
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		// Not KindUnavailable: endless retries would keep other requests waiting.
		err = refusal(bus.KindInternal, "timeout: the signer did not finish the index within %v; its lists are too long, or download too slowly: %w", indexTime, err)
	}
	if err != nil {
		return s.refuse(ctx, "index", "repository index refused", err)
	}
	return reply
}

// errSignedBefore: one file has one signature, and that names the decision before.
var errSignedBefore = refusal(bus.KindDenied, "an index with exactly these bytes was signed before, and others followed it; write it again so that it differs, as the hook repo-sign does")

// indexCase is a request for an index with what the newest policy says about it.
type indexCase struct {
	request attest.IndexRequest
	digest  attest.Digest // of the request
	version *policy.Version
	suite   *policy.Suite
	rules   *policy.Index
	newest  translog.IndexState // the decision before, if there is one
	decided bool
	// previous is the decision that the index follows on, zero for the first one.
	previous attest.Digest
	made     *sync.Map     // see [Signer].signedIndexes
	before   *decidedIndex // that the packages are compared with; nil if there is none
	signed   *decidedIndex // the last signed one; the same pointer as before, if that was signed
	at       attest.Time
}

// indexCase binds a request to what the log says. The same look at the log may judge
// the packages too: use is called with it, unless nil.
func (s *Signer) indexCase(ctx context.Context, sealed *attest.Envelope, ready func(ledger.View) bool, use func(c *indexCase, v ledger.View) error) (*indexCase, error) {
	if sealed == nil {
		return nil, refusal(bus.KindInvalid, "request missing")
	}
	c := &indexCase{digest: sealed.Digest(), at: attest.At(s.now()), made: &s.signedIndexes}
	return c, s.judge(ctx, ready, func(v ledger.View) error {
		if err := c.bind(sealed, v); err != nil || use == nil {
			return err
		}
		return use(c, v)
	})
}

func (c *indexCase) bind(sealed *attest.Envelope, v ledger.View) error {
	c.version = v.Chain().Newest()
	var err error
	if c.request, err = attest.OpenIndexRequest(sealed, c.version.PublisherKey); err != nil {
		return err
	}
	if c.suite, c.rules, err = c.version.AdmitIndex(c.request.Publisher, c.request.Suite, c.request.Index); err != nil {
		return refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	if err := statusOf(v).checkInForce(c.suite, c.at); err != nil {
		return err
	}
	c.newest, c.decided = v.Newest(c.request.Suite, c.request.Index)
	return c.follow(v, c.newest.Statement)
}

// follow finds the indexes to compare with: that of the previous decision, which is zero for
// the first index, and the last signed one.
func (c *indexCase) follow(v ledger.View, previous attest.Digest) error {
	c.previous = previous
	c.before = nil
	c.signed = nil
	made, _ := c.made.Load(c.name())
	for d, there := v.IndexDecision(previous); there && c.signed == nil; d, there = v.IndexDecision(d.Decision.Previous) {
		index, err := decidedUnder(v, d.Decision)
		if err != nil {
			return err
		}
		c.before = cmp.Or(c.before, index)
		if d.Signed || made == d.Statement {
			c.signed = index
		}
	}
	return nil
}

// name is the key of the index among those of all suites.
func (c *indexCase) name() [2]string { return [2]string{c.suite.Name, c.rules.Name} }

// decidedIndex is an index file, and the rules by which it was read for its decision:
// what they let it miss may be gone, whatever the newest policy says.
type decidedIndex struct {
	file  attest.IndexFile
	rules *policy.Index
}

func decidedUnder(v ledger.View, d attest.IndexDecision) (*decidedIndex, error) {
	version, known := v.Chain().ByDigest(d.Policy)
	if !known {
		return nil, refusal(bus.KindDenied, "policy %d of the decision is not known", d.PolicySerial)
	}
	suite, err := version.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	rules, err := suite.Index(d.Index)
	return &decidedIndex{d.File, rules}, err
}

// evaluate judges the packages of an index by what the log says now.
func (c *indexCase) evaluate(v ledger.View, now *repository, e earlier) coverage.Result {
	q := coverage.Question{Suite: c.suite.Name, Index: c.rules, Publisher: c.request.Publisher, At: c.at, Previous: c.previous, MayStay: e.signed.listing}
	return coverage.Judge(stop.History{Follower: v.Follower}, q, now.listing, e.decided.listing)
}

func verdictOf(rule attest.IndexRule, r coverage.Result) bus.IndexVerdict {
	v := bus.IndexVerdict{
		Rule: rule, Packages: r.Counts.Packages, Covered: r.Counts.Covered, Exempt: r.Counts.Exempt, Kept: r.Counts.Kept, Refused: r.Refused,
		Uncompared: r.Counts.Uncompared,
	}
	for _, p := range r.Problems {
		v.Problems = append(v.Problems, attest.CleanReason(p.String()))
	}
	for _, path := range r.Uncompared {
		v.UncomparedFiles = append(v.UncomparedFiles, attest.CleanReason(path))
	}
	for _, p := range r.Uncovered {
		v.Uncovered = append(v.Uncovered, attest.CleanReason(p.String()))
	}
	return v
}

// decideIndex judges an index and, unless it is only to be checked or breaks its rule,
// seals the decision that it may be signed.
func (s *Signer) decideIndex(ctx context.Context, request *attest.Envelope, checkOnly bool) (*bus.IndexAnswer, error) {
	c, err := s.indexCase(ctx, request, nil, nil)
	if err != nil {
		return nil, err
	}
	if c.isNewest() && !checkOnly {
		return nil, refusal(bus.KindConflict, "index %s of %s is decided already, at log entry %d, at the request of another publisher or time",
			c.rules.Name, c.suite.Name, c.newest.Index)
	}
	now, before, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := c.checkHeader(now, before); err != nil {
		return nil, err
	}
	var result coverage.Result
	previous := c.newest.Statement
	c, err = s.indexCase(ctx, request, nil, func(c *indexCase, v ledger.View) error {
		if c.newest.Statement != previous {
			return refusal(bus.KindNotReady, "index %s of %s got another decision in the meantime; retry", c.rules.Name, c.suite.Name)
		}
		if err := c.unsigned(v, before, checkOnly); err != nil {
			return err
		}
		result = c.evaluate(v, now, before)
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := &bus.IndexAnswer{Verdict: verdictOf(c.rules.Rule, result)}
	if result.Refused > 0 {
		return out, nil
	}
	if err := s.canSign(c, now.index.Format); err != nil {
		return nil, err
	}
	decision := attest.IndexDecision{
		Signer: s.key.Name(), Request: c.digest, Policy: c.version.Digest, PolicySerial: c.version.Serial,
		Suite: c.suite.Name, Index: c.rules.Name, File: c.request.File, Rule: c.rules.Rule,
		Decided: max(c.at, c.newest.Decision.Decided), Previous: previous,
		Counts: result.Counts, Removed: result.Removed, Barred: result.Barred,
	}
	decision.Date, decision.ValidUntil = now.index.Dates.Recorded()
	if checkOnly {
		_, err := decision.Encode() // it may have no room for all that left
		return out, err
	}
	if out.Decision, err = decision.Seal(s.key); err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(out.Decision, s.key.VerifierKey))
	s.metrics.decisions.Inc()
	s.logger.InfoContext(ctx, "index decided", slog.String("suite", c.suite.Name), slog.String("index", c.rules.Name),
		slog.Int("packages", result.Counts.Packages), slog.Int("covered", result.Counts.Covered), slog.Any("decision", out.Decision.Digest()))
	return out, nil
}

// isNewest reports whether the newest decision is about the requested file.
func (c *indexCase) isNewest() bool { return c.decided && c.newest.Decision.File == c.request.File }

// unsigned refuses a file that cannot get a signature any more. A check may be about what is
// published: the newest index, or the database that the newest one repeats with file lists.
func (c *indexCase) unsigned(v ledger.View, e earlier, check bool) error {
	var published attest.Digest
	switch {
	case !check:
	case c.isNewest() && !c.newest.Signed:
		_, err := c.stillValid(v, c.newest.Decision) // its request would be signed on this decision
		return err
	case c.isNewest():
		published = c.newest.Statement
	case e.decided.listing.HasFileLists():
		published = c.newest.Decision.Previous
	}
	if v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, published) {
		return errSignedBefore
	}
	return nil
}

// canSign reports why this signer cannot sign the index. A decision would be of no use then.
func (s *Signer) canSign(c *indexCase, format *indexformat.Format) error {
	if err := mayState(s.key, c.version); err != nil {
		return err
	}
	_, err := s.usableCertificates(c.suite.IndexCertificates(c.rules.Name), format.SeveralSigners, c.at)
	return err
}
