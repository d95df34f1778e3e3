package signer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/verdict"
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

// decideIndex checks an index against its rule, which says which of its packages need a
// decision in the log, and returns the verdict. If the index passes and checkOnly is false,
// the result also contains the signed decision. Packages that break the rule or depend on a
// stolen key are reported in the verdict, not as an error.
func (s *Signer) decideIndex(ctx context.Context, request *attest.Envelope, checkOnly bool) (*bus.IndexAnswer, error) {
	// Verify the request first, so that only a publisher of this index can make the signer
	// download files.
	c, err := s.openIndexCase(ctx, request, nil, nil)
	if err != nil {
		return nil, err
	}
	if c.isNewest() && !checkOnly {
		return nil, refusal(bus.KindConflict, "index %s of %s is decided already, at log entry %d, at the request of another publisher or time",
			c.rules.Name, c.suite.Name, c.newest.Index)
	}
	requested, earlier, err := s.readIndexes(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := c.checkHeader(requested, earlier); err != nil {
		return nil, err
	}
	if err := s.downloadSuspectVotes(ctx, c, requested); err != nil {
		return nil, err
	}

	// The downloads can take seconds, so the packages are evaluated against a new view of
	// the log.
	var result coverage.Result
	var stolen blocked.StolenPackages
	previous := c.newest.Statement
	c, err = s.openIndexCase(ctx, request, nil, func(c *indexCase, v ledger.View) (err error) {
		if c.newest.Statement != previous {
			return refusal(bus.KindNotReady, "index %s of %s got another decision in the meantime; retry", c.rules.Name, c.suite.Name)
		}
		if err := c.checkNotSignedBefore(v, earlier, checkOnly); err != nil {
			return err
		}
		result = c.evaluate(v, requested, earlier)
		stolen, err = s.stolenPackages(v, c, requested)
		return err
	})
	if err != nil {
		return nil, err
	}
	judged := verdict.Of(c.rules.Rule, result)
	stolen.RefuseIn(judged)
	out := &bus.IndexAnswer{Verdict: judged.Message()}
	// The index does not pass. The verdict says why, and there is no decision.
	if result.Refused > 0 || len(stolen) > 0 {
		return out, nil
	}
	if err := s.checkCanSign(c, requested.index.Format); err != nil {
		return nil, err
	}

	decision := attest.IndexDecision{
		Signer: s.key.Name(), Request: c.digest, Policy: c.version.Digest, PolicySerial: c.version.Serial,
		Suite: c.suite.Name, Index: c.rules.Name, File: c.request.File, Rule: c.rules.Rule,
		// The times of an index's decisions never go backward, even if the signers' clocks
		// differ.
		Decided: max(c.at, c.newest.Decision.Decided), Previous: previous,
		Counts: result.Counts, Removed: result.Removed, Barred: result.Barred,
	}
	decision.Date, decision.ValidUntil = requested.index.Dates.Recorded()
	if checkOnly {
		// A decision lists the packages that left the index, and can be too long to encode.
		// A check must report that too.
		_, err := decision.Encode()
		return out, err
	}
	out.Decision, err = decision.Seal(s.key)
	if err != nil {
		return nil, err
	}
	// The ledger, the signer's copy of the log, need not verify this signature when it
	// reads it back.
	s.ledger.Own(translog.OwnLeaf(out.Decision, s.key.VerifierKey))
	s.metrics.decisions.Inc()
	s.logger.InfoContext(ctx, "index decided", slog.String("suite", c.suite.Name), slog.String("index", c.rules.Name),
		slog.Int("packages", result.Counts.Packages), slog.Int("covered", result.Counts.Covered), slog.Any("decision", out.Decision.Digest()))
	return out, nil
}

// isNewest reports whether the newest decision is about the requested file.
func (c *indexCase) isNewest() bool { return c.decided && c.newest.Decision.File == c.request.File }

// checkNotSignedBefore returns an error if the log reports a signature over the requested
// file for this index.
//
// With checkOnly, there are three special cases:
//
//   - The file is the newest index, and is not signed yet. Its decision must still be
//     valid.
//   - The file is the newest index, and is signed. That signature is ignored.
//   - The newest index is pacman's NAME.files. The NAME.db before it is still published
//     too, so the signature on that decision is ignored.
func (c *indexCase) checkNotSignedBefore(v ledger.View, earlier earlierIndexes, checkOnly bool) error {
	var published attest.Digest // the one decision on which the file may have been signed
	if checkOnly {
		switch {
		case c.isNewest() && !c.newest.Signed:
			// A request for this file would be signed on the existing decision, so that must still hold.
			_, err := c.validDecision(v, c.newest.Decision)
			return err
		case c.isNewest():
			published = c.newest.Statement
		case earlier.decided.listing.HasFileLists():
			published = c.newest.Decision.Previous
		}
	}
	if v.SignedIndex(c.suite.Name, c.rules.Name, c.request.File, published) {
		return errSignedBefore
	}
	return nil
}

// checkCanSign returns a refusal if the newest policy does not list this signer's statement
// key, or if the signer has no usable certificate for the index. It avoids a decision that
// could not be signed.
func (s *Signer) checkCanSign(c *indexCase, format *indexformat.Format) error {
	if err := checkStatementKey(s.key, c.version); err != nil {
		return err
	}
	_, err := s.usableCertificates(c.suite.IndexCertificates(c.rules.Name), format.SeveralSigners, c.at)
	return err
}

// checkHeader checks that the requested file identifies itself as the next version of this
// index, for example by its name and date. If the signer accepted another repository's
// file, the packages of this index would count as removed, and some might not be allowed to
// return.
func (c *indexCase) checkHeader(requested *repository, earlier earlierIndexes) error {
	if err := c.checkIsNextVersion(requested, earlier); err != nil {
		return refusal(bus.KindDenied, "index %s of %s: %w", c.rules.Name, c.suite.Name, err)
	}
	return nil
}

// checkIsNextVersion runs the checks of [indexCase.checkHeader]. It calls all of them for
// every format, and a check passes if it does not apply to the format.
func (c *indexCase) checkIsNextVersion(requested *repository, earlier earlierIndexes) error {
	index := requested.index
	if err := index.CheckSignable(); err != nil {
		return err
	}
	if err := index.CheckName(c.rules, earlier.signed.index); err != nil {
		return err
	}
	if err := c.checkFileLists(requested, earlier.decided); err != nil {
		return err
	}
	if err := c.checkArchitecture(requested, earlier.signed); err != nil {
		return err
	}
	// The date must be later than that of the newest decided index, unless that is the
	// requested index itself.
	var previousDate attest.Time
	if c.decided && !c.isNewest() {
		previousDate = c.newest.Decision.Date
	}
	return index.Format.CheckNewDates(index.Dates, c.rules, c.at, previousDate)
}

// checkFileLists checks pacman's NAME.files, the database that also lists each package's
// files. It must have the same packages as the previously decided database, its NAME.db. If
// the policy checks relations (dependencies and similar fields), these must be the same
// too.
func (c *indexCase) checkFileLists(requested, decided *repository) error {
	if !requested.listing.HasFileLists() {
		return nil
	}
	if !requested.listing.SamePackages(decided.listing) {
		return errors.New("this database has file lists, and other packages than the database before it; have NAME.db signed first, then NAME.files")
	}
	if c.rules.Relations && !requested.listing.SameRelations(decided.listing) {
		return errors.New("this database has file lists, and other relations than the database before it; write NAME.db and NAME.files together")
	}
	return nil
}

// checkArchitecture refuses a database with packages for another architecture than the
// policy names. If the policy names none, the database must share an architecture with the
// last signed database, unless either has no architecture-specific packages.
func (c *indexCase) checkArchitecture(requested, signed *repository) error {
	have := requested.listing.Architectures()
	want := c.rules.Architecture
	if want != "" {
		for _, architecture := range have {
			if architecture != want {
				return fmt.Errorf("the database has packages for %q, but the policy gives this index the architecture %q; %s", architecture, want, indexfile.OtherRepository)
			}
		}
		return nil
	}
	before := signed.listing.Architectures()
	if len(have) == 0 || len(before) == 0 {
		return nil
	}
	for _, architecture := range have {
		if _, found := slices.BinarySearch(before, architecture); found {
			return nil
		}
	}
	return fmt.Errorf("the database has packages for %q, but the one before it for %q; %s; to change this one, set its architecture in the policy",
		have[0], strings.Join(before, ", "), indexfile.OtherRepository)
}

// readVotesTimeout limits how long one request about an index downloads votes. Once a
// policy declares a rebuilder's key stolen, the signer must read the votes of earlier
// releases, to learn which packages needed that key for their quorum. A large index can
// need the votes of many thousand releases. The next request continues where this one
// ended.
const readVotesTimeout = 20 * time.Second

// agreements caches, for each decision whose votes the signer has read, which rebuilders
// agreed on the release. A logged decision never changes, so entries stay until the process
// ends.
type agreements struct {
	mu         sync.Mutex
	byDecision map[attest.Digest]blocked.Agreement
}

func (a *agreements) add(decision attest.Digest, agreement blocked.Agreement) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byDecision == nil {
		a.byDecision = map[attest.Digest]blocked.Agreement{}
	}
	a.byDecision[decision] = agreement
}

// findStolenPackages returns the packages of the requested index whose quorum needed a
// stolen key. For some packages that depends on votes that the signer has not downloaded
// yet. It returns their releases in unread, keyed by the log index of the decision.
func (s *Signer) findStolenPackages(v ledger.View, c *indexCase, requested *repository) (stolen blocked.StolenPackages, unread map[int64]translog.Release) {
	if v.InForce().Stolen == nil {
		return nil, nil
	}
	s.agreements.mu.Lock()
	defer s.agreements.mu.Unlock()
	history := blocked.History{Follower: v.Follower}
	// An index may also list packages that were decided in other suites.
	suites := append([]string{c.suite.Name}, c.rules.Also...)
	stolen = blocked.StolenPackages{}
	unread = map[int64]translog.Release{}
	for file, sha256 := range requested.listing.Files() {
		cause, releases := history.StolenVote(suites, path.Base(file), sha256, s.agreements.byDecision)
		if cause != nil {
			stolen[file] = *cause
		}
		for _, r := range releases {
			unread[r.Decision.Index] = r
		}
	}
	return stolen, unread
}

// stolenPackages returns the packages whose quorum needed a stolen key. Call it after
// [Signer.downloadSuspectVotes]. It returns a retryable refusal if the log has changed
// since, so that further votes are needed.
func (s *Signer) stolenPackages(v ledger.View, c *indexCase, requested *repository) (blocked.StolenPackages, error) {
	stolen, unread := s.findStolenPackages(v, c, requested)
	if len(unread) > 0 {
		return nil, refusal(bus.KindNotReady, "%d releases of the index may depend on a stolen key, and the signer has not yet read their votes; retry", len(unread))
	}
	return stolen, nil
}

// downloadSuspectVotes downloads the votes that [Signer.findStolenPackages] lacks for the
// requested index, and adds the results to s.agreements. The log names votes only by their
// digests, and the coordinators store them. If a coordinator withholds a vote, the index is
// not signed.
func (s *Signer) downloadSuspectVotes(ctx context.Context, c *indexCase, requested *repository) error {
	if c.version.Stolen == nil {
		return nil
	}
	var unread map[int64]translog.Release
	err := s.readLog(ctx, nil, func(v ledger.View) { _, unread = s.findStolenPackages(v, c, requested) })
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readVotesTimeout)
	defer cancel()
	logIndexes := slices.Sorted(maps.Keys(unread))
	for len(logIndexes) > 0 {
		asked := logIndexes[:min(len(logIndexes), bus.MaxVotesOf)]
		answers, err := s.files.VotesOf(ctx, asked)
		if err != nil {
			return refuseWithoutVotes(len(logIndexes), err)
		}
		if len(answers) == 0 || len(answers) > len(asked) {
			return refusal(bus.KindDenied, "the coordinator sent the votes of %d releases, and was asked about %d", len(answers), len(asked))
		}
		for i, answer := range answers {
			r := unread[asked[i]]
			agreement, err := blocked.ReadAgreement(r, answer.Decision, answer.Votes)
			if err != nil {
				return refusal(bus.KindDenied, "release %s of %s may depend on a stolen key, and the coordinator did not send its votes: %w; "+
					"have other keys confirm it with reprosign submit --again, or remove it from the repository", r.Decision.Release.Short(), r.Source, err)
			}
			s.agreements.add(r.Decision.Statement, agreement)
		}
		logIndexes = logIndexes[len(answers):]
	}
	return nil
}

// refuseWithoutVotes returns the retryable refusal for a failed download of votes. releases
// is the number of releases whose votes are still missing.
func refuseWithoutVotes(releases int, err error) error {
	return refusal(bus.KindUnavailable, "%d releases of the index may depend on a stolen key, and the signer must first read their votes: %w", releases, err)
}
