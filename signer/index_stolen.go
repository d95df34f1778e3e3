package signer

import (
	"context"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
)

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
