package monitor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

const (
	// repositoryPause is how long the monitor waits after a completed comparison before it
	// reads the index again, unless the log has a newer decision about it.
	repositoryPause = 15 * time.Minute
	// repositoryTimeout limits one comparison of a repository.
	repositoryTimeout = 5 * time.Minute
)

// Repository is the location of a published repository index. The signer's decision about
// an index states how many packages it lists, and how many of them are covered: the log has
// a decision to sign their files. The monitor recounts the published packages, and compares
// the result with that decision.
type Repository struct {
	Suite, Index string
	Source       Source // the folder of the index file
	File         string // the index file's name: InRelease, repomd.xml, or the name of a pacman database
	// Root is the folder above Source. It is required for repomd.xml, whose new packages are read too.
	Root Source
}

// String returns the location of the index file.
func (r Repository) String() string { return r.Source.String() + "/" + r.File }

// repositoryState is what a watch remembers about a repository between passes. It is not
// stored on disk, so the first index after a start is not compared with an earlier one.
type repositoryState struct {
	next    attest.Time       // when to read the repository again
	newest  attest.Digest     // the newest decision at the last comparison
	counted attest.Digest     // the decision whose packages were counted last
	listing *coverage.Listing // the packages of that decision's index
	since   attest.Time       // since when the index could not be compared; zero if it could

	// confirmed has the entries of an rpm index that were compared with their packages
	// since listing was counted. It lets a later pass continue an unfinished comparison.
	confirmed map[repoindex.TextID]bool
}

// errDiffers means that a published index contradicts the log.
var errDiffers = errors.New("index differs")

// auditRepositories compares the published indexes with the log, and raises or resolves
// their alarms. It does nothing until the whole log has been read.
func (w *watch) auditRepositories(ctx context.Context) {
	if len(w.Repositories) == 0 || w.auditor == nil || w.incomplete {
		return
	}
	if seen, err := w.lastCheckpoint(); err != nil || w.auditor.follower.Size() < seen.Size {
		return
	}
	if w.repositoryStates == nil {
		w.repositoryStates = make([]repositoryState, len(w.Repositories))
	}
	for i, r := range w.Repositories {
		newest, decided := w.auditor.follower.Newest(r.Suite, r.Index)
		repoState := &w.repositoryStates[i]
		// Skip an index without any decision. Also skip it during the pause after a comparison,
		// unless it has a new decision.
		if !decided || newest.Statement == repoState.newest && w.time() < repoState.next {
			continue
		}
		compareCtx, cancel := context.WithTimeout(ctx, repositoryTimeout)
		err := w.compareIndex(compareCtx, r, newest, repoState)
		cancel()
		if ctx.Err() != nil {
			return
		}
		cause := r.String()
		// The comparison is unfinished, impossible for now, or complete. In the first two cases
		// the next pass tries again. A complete one returns nil or errDiffers.
		if errors.Is(err, errUnfinished) {
			continue
		}
		if err != nil && !errors.Is(err, errDiffers) {
			// The index may not have reached the log or the mirror yet, so wait before
			// raising an alarm.
			if repoState.since.IsZero() {
				repoState.since = w.time()
			}
			if errors.Is(err, ErrUnreachable) || errors.Is(err, ErrMissing) {
				w.recordMissed(fmt.Errorf("index %s: %w", cause, err))
			}
			w.logger.InfoContext(ctx, "repository index not compared", slog.String("index", cause), slog.Any("reason", err))
			if w.time() >= repoState.since.Add(w.patience.Evidence) {
				w.raiseStanding(alarm(IndexUnknown, cause, "%s, since %v: %v", cause, repoState.since, err))
			}
			continue
		}
		if err != nil {
			w.raiseOnce(alarm(IndexDiffers, cause+" "+repoState.counted.String(), "%s: %v", cause, err))
		}
		w.resolveCause(IndexUnknown, cause)
		repoState.newest = newest.Statement
		repoState.next = w.time().Add(repositoryPause)
		repoState.since = 0
	}
}

// compareIndex downloads r's index and compares it with the decision about it. newest is
// the log's newest decision about that index. The error wraps errDiffers if the index
// contradicts the log.
//
// It skips an index that was already counted. Because mirrors lag behind, it also skips an
// index that a later decision has replaced with other packages. Once it has compared an
// index, whether or not that differs, it records it in repoState as counted.
func (w *watch) compareIndex(ctx context.Context, r Repository, newest translog.IndexState, repoState *repositoryState) error {
	content, err := r.Source.Get(ctx, r.File, attest.MaxIndex)
	if err != nil {
		return err
	}
	rules, err := w.auditor.rulesOf(newest.Decision)
	if err != nil {
		return err
	}
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return err
	}
	if content, _, err = format.Unwrap(content); err != nil {
		return err
	}
	published := attest.SHA256(content)
	// Walk back from the newest decision to the decision about the published file.
	decided := newest
	hasNewestPackages := true
	found := true
	for found && decided.Decision.File.SHA256 != published {
		hasNewestPackages = hasNewestPackages && decided.Repeats // later decisions may repeat the packages, as for pacman's file lists
		decided, found = w.auditor.follower.IndexDecision(decided.Decision.Previous)
	}
	switch {
	case !found:
		return fmt.Errorf("the log has no decision about the published index, SHA-256 %v", published)
	case !hasNewestPackages || decided.Statement == repoState.counted:
		return nil
	}
	if rules, err = w.auditor.rulesOf(decided.Decision); err != nil { // the policy may have changed since
		return err
	}
	listing, err := r.read(ctx, rules, content)
	if err != nil {
		return err
	}
	// For an rpm index, compare the new entries with their packages. If that is unfinished or
	// impossible for now, leave the index uncounted, so that a later pass continues.
	confirmErr := w.confirmEntries(ctx, r, listing, repoState)
	if confirmErr != nil && !errors.Is(confirmErr, errDiffers) {
		return confirmErr
	}
	before, counted := repoState.listing, repoState.counted
	repoState.counted, repoState.listing = decided.Statement, listing
	repoState.confirmed = nil
	if confirmErr != nil {
		return confirmErr
	}
	return w.recount(decided.Index, rules, listing, before, counted)
}

// listsSamePackages reports whether two decisions about an index have the same packages.
// That holds if they are the same decision, or if each decision after earlier, up to and
// including decision, repeats the packages of its predecessor. A zero digest stands for the
// state before the first index.
func (w *watch) listsSamePackages(decision, earlier attest.Digest) bool {
	for decision != earlier {
		d, _ := w.auditor.follower.IndexDecision(decision)
		if !d.Repeats {
			return false
		}
		decision = d.Decision.Previous
	}
	return true
}

// read reads all packages that an index lists.
func (r Repository) read(ctx context.Context, rules *policy.Index, content []byte) (*coverage.Listing, error) {
	return coverage.ReadIndex(ctx, rules, content, func(f repoindex.File) (io.ReadCloser, error) {
		data, err := r.Source.Get(ctx, f.Name, f.Size)
		if errors.Is(err, ErrMissing) {
			return nil, fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
		}
		return io.NopCloser(bytes.NewReader(data)), err
	})
}

// recount counts the packages of a published index again, and compares the result with the
// index's decision. listing holds the packages, and entry is the decision's position in the
// log. The count uses the log as it was before that entry. The signer may have seen slightly
// less of the log, so more packages may be covered than it counted, but not fewer.
//
// before is the listing that the monitor counted last, and counted is the digest of its
// decision. Unless before has the packages of the preceding index, recount cannot tell
// which packages are new and which were removed.
func (w *watch) recount(entry int64, rules *policy.Index, listing, before *coverage.Listing, counted attest.Digest) error {
	logThen, fact, err := w.followerBefore(entry)
	if err != nil {
		return err
	}
	d, err := fact.IndexDecision()
	if err != nil {
		return err
	}
	if file := findRevoked(logThen, rules, listing); file != "" {
		return fmt.Errorf("%w: %s is signed by a key that was revoked before the decision at log entry %d", errDiffers, file, entry)
	}
	// hasPrevious is true if the listing in before has the packages of the preceding index.
	hasPrevious := w.listsSamePackages(d.Previous, counted)
	q := coverage.Question{Suite: d.Suite, Index: rules, At: d.Decided, Previous: d.Previous, Skipped: d.Previous != counted}
	if len(rules.Publishers) == 1 { // the log does not record which publisher made the request
		q.Publisher = rules.Publishers[0]
	}
	if !hasPrevious {
		// Treat every package as one that was already listed.
		q.MayStay = listing
	}
	result := coverage.Judge(blocked.History{Follower: logThen}, q, listing, before)
	switch {
	case result.Counts.Packages != d.Counts.Packages:
		return fmt.Errorf("%w: it lists %d packages, the decision at log entry %d says %d", errDiffers, result.Counts.Packages, entry, d.Counts.Packages)
	case result.Counts.Covered < d.Counts.Covered:
		return fmt.Errorf("%w: the log covers %d of its packages, the decision at log entry %d says %d", errDiffers, result.Counts.Covered, entry, d.Counts.Covered)
	case result.Overstated(d.Counts):
		return fmt.Errorf("%w: the log has no relations of %d covered packages, the decision at log entry %d says %d", errDiffers, result.Counts.Uncompared, entry, d.Counts.Uncompared)
	case result.Refused > 0:
		return fmt.Errorf("%w: %d of its packages may not be listed, the first is %v", errDiffers, result.Refused, result.Problems[0])
	case !hasPrevious:
		return nil
	case !w.listsDepartures(fact.Statement, d, result):
		return fmt.Errorf("%w: the removed packages differ from those in the decision at log entry %d, so an old version could return", errDiffers, entry)
	}
	return nil
}

// listsDepartures reports whether the decision d agrees with result about the files that
// left the index. statement is the digest of d. The files are those that were removed, and
// those that are barred because another version has replaced them. Older signers list a file
// that was replaced by a lower version only as barred, and not also as removed, so that is
// accepted.
func (w *watch) listsDepartures(statement attest.Digest, d attest.IndexDecision, result coverage.Result) bool {
	if !slices.Equal(result.Barred, d.Barred) {
		return false
	}
	removed := map[attest.Removed]bool{}
	for _, r := range result.Removed {
		removed[r] = true
	}
	if slices.ContainsFunc(d.Removed, func(r attest.Removed) bool { return !removed[r] }) {
		return false
	}
	// Conversely, the log must record each file that the monitor found to have left.
	return !result.Omitted(w.auditor.follower, statement)
}

// followerBefore replays the stored facts, and returns the state of the log just before
// entry, and the fact of entry itself.
func (w *watch) followerBefore(entry int64) (then *translog.Follower, fact translog.Fact, err error) {
	then = translog.NewFollower(policy.ChainOf(w.auditor.follower.Policies()...))
	err = w.store.readFacts(entry+1, func(f translog.Fact) error {
		if then.Size() == entry {
			fact = f
			return nil
		}
		return then.Learn(f)
	})
	return then, fact, err
}
