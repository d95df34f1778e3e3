package signer

import (
	"context"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
)

// indexTimeout limits the signer's work on one request about an index. Coordinators wait a
// little longer, so that they receive the refusal.
const indexTimeout = 50 * time.Second

// CheckIndex is a dry run of [Signer.DecideIndex], which makes no decision. Unlike
// DecideIndex, it also accepts the index that was decided last.
func (s *Signer) CheckIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return s.handleIndexRequest(ctx, func(ctx context.Context) (reply bus.SignReply, err error) {
		reply.Index, err = s.decideIndex(ctx, request, true)
		return reply, err
	})
}

// DecideIndex checks the repository index of a request against its rule in the policy,
// which says which of the listed packages need a decision in the log. If this and the
// signer's other checks pass, the reply contains the decision that the index may be signed.
func (s *Signer) DecideIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return s.handleIndexRequest(ctx, func(ctx context.Context) (reply bus.SignReply, err error) {
		reply.Index, err = s.decideIndex(ctx, request, false)
		return reply, err
	})
}

// SignIndex signs a repository index whose decision is in the log. The decision determines
// everything that is signed, so a repeated call gets the same signatures from each
// certificate.
func (s *Signer) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) bus.SignReply {
	return s.handleIndexRequest(ctx, func(ctx context.Context) (bus.SignReply, error) { return s.signIndex(ctx, request, decision) })
}

// handleIndexRequest runs work with [indexTimeout], and turns its error or panic into a
// refusal.
func (s *Signer) handleIndexRequest(ctx context.Context, work func(context.Context) (bus.SignReply, error)) bus.SignReply {
	limited, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	var reply bus.SignReply
	err := s.recoverPanic(ctx, func() (err error) {
		reply, err = work(limited)
		return err
	})
	if err == nil {
		return reply
	}
	timedOut := limited.Err() != nil && ctx.Err() == nil
	if timedOut {
		// The coordinator would retry KindUnavailable for ever, and other requests would wait behind it.
		err = refusal(bus.KindInternal, "timeout: the signer did not finish the index within %v; its lists are too long, or download too slowly: %w", indexTimeout, err)
	}
	return s.refuse(ctx, "index", "repository index refused", err)
}

// errSignedBefore refuses an index file that was signed before. The same bytes are signed
// only once, and their signature names the earlier decision, so it cannot serve a new one.
var errSignedBefore = refusal(bus.KindDenied, "an index with exactly these bytes was signed before, and others followed it; write it again so that it differs, as the hook repo-sign does")

// indexCase is a publisher's verified request for an index, together with that index's
// rules in the newest policy and its history in the log.
type indexCase struct {
	request attest.IndexRequest
	digest  attest.Digest // of the request
	at      attest.Time   // the signer's present time

	// The newest policy, and its rules for this index.
	version *policy.Version
	suite   *policy.Suite
	rules   *policy.Index

	policies []*policy.Version // all policies in the log

	// newest is the newest decision about this index in the log. If there is none, decided is false.
	newest  translog.IndexState
	decided bool

	// previous is the decision that the requested index follows, and before is the file of
	// that decision. Both are zero for the first index. A decided file need not have been
	// signed.
	previous attest.Digest
	before   *decidedIndex
	// signed is the last file that was signed, or nil if there is none. It is the same
	// pointer as before, if that file was signed.
	signed *decidedIndex

	signedIndexes *sync.Map // see [Signer].signedIndexes
	isRevoked     func(fingerprint string) bool
}

// openIndexCase verifies sealed, a signed index request, against the newest log, and
// returns its case. ready and check may be nil:
//
//   - Before the verification, it waits briefly for ready to return true; see
//     [Signer.readLog].
//   - After the verification, it calls check with the same view of the log, while the
//     ledger (the signer's copy of the log) is still locked.
func (s *Signer) openIndexCase(ctx context.Context, sealed *attest.Envelope, ready func(ledger.View) bool, check func(*indexCase, ledger.View) error) (*indexCase, error) {
	if sealed == nil {
		return nil, refusal(bus.KindInvalid, "request missing")
	}
	c := &indexCase{digest: sealed.Digest(), at: attest.At(s.now()), signedIndexes: &s.signedIndexes, isRevoked: s.isRevoked}
	err := s.checkAgainstLog(ctx, ready, func(v ledger.View) error {
		if err := c.verifyRequest(sealed, v); err != nil {
			return err
		}
		if check == nil {
			return nil
		}
		return check(c, v)
	})
	return c, err
}

// verifyRequest refuses a request unless the newest policy lets its publisher request this index. It
// fills in the case from the given view of the log.
func (c *indexCase) verifyRequest(sealed *attest.Envelope, v ledger.View) error {
	c.version = v.Chain().Newest()
	c.policies = v.Policies()
	var err error
	c.request, err = attest.OpenIndexRequest(sealed, c.version.PublisherKey)
	if err != nil {
		return err
	}
	c.suite, c.rules, err = c.version.AdmitIndex(c.request.Publisher, c.request.Suite, c.request.Index)
	if err != nil {
		return refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	if err := statusOf(v).checkInForce(c.suite, c.at); err != nil {
		return err
	}
	c.newest, c.decided = v.Newest(c.request.Suite, c.request.Index)
	return c.findEarlierIndexes(v, c.newest.Statement)
}

// findEarlierIndexes sets c.previous, and the two files that the requested index is
// compared with, c.before and c.signed. previous is the digest of the decision that the
// requested index follows, or zero for the first index. findEarlierIndexes walks back
// from there to the last decision that was signed.
func (c *indexCase) findEarlierIndexes(v ledger.View, previous attest.Digest) error {
	c.previous = previous
	c.before = nil
	c.signed = nil
	// The published log may not yet report a signature that this process has just made.
	lastSignedDecision, _ := c.signedIndexes.Load(indexName{c.suite.Name, c.rules.Name})
	for {
		d, found := v.IndexDecision(previous)
		if !found {
			return nil
		}
		index, err := decidedIndexOf(v, d.Decision)
		if err != nil {
			return err
		}
		if c.before == nil {
			c.before = index
		}
		if d.Signed || d.Statement == lastSignedDecision {
			c.signed = index
			return nil
		}
		previous = d.Decision.Previous
	}
}

// indexName identifies an index among the indexes of all suites.
type indexName struct{ suite, index string }

// decidedIndex is an index file with the rules under which it was decided. The signer reads
// it again under these rules and not the newest ones, because a package list that these
// rules allowed to be missing may never have been uploaded.
type decidedIndex struct {
	file  attest.IndexFile
	rules *policy.Index
}

func decidedIndexOf(v ledger.View, d attest.IndexDecision) (*decidedIndex, error) {
	version, known := v.Chain().ByDigest(d.Policy)
	if !known {
		return nil, refusal(bus.KindDenied, "policy %d of the decision is not known", d.PolicySerial)
	}
	suite, err := version.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	rules, err := suite.Index(d.Index)
	if err != nil {
		return nil, err
	}
	return &decidedIndex{d.File, rules}, nil
}

// evaluate checks the packages of the requested index against the index's rule and the log
// in v.
func (c *indexCase) evaluate(v ledger.View, requested *repository, earlier earlierIndexes) coverage.Result {
	// Versions are compared with those in the last signed index. Under the rule "new",
	// the packages of that index may stay without a decision. See [coverage.Question].
	q := coverage.Question{
		Suite: c.suite.Name, Index: c.rules, Publisher: c.request.Publisher,
		At: c.at, Previous: c.previous, MayStay: earlier.signed.listing, RefuseFallbacks: true,
	}
	result := coverage.Judge(blocked.History{Follower: v.Follower}, q, requested.listing, earlier.decided.listing)
	return c.refuseRevoked(result, requested)
}
