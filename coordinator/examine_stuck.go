package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// stuckExamined is how many open releases are examined at each end: those with the
	// nearest deadlines, and the newest. Rebuilders take tasks in order, so those in
	// between mostly just wait for their turn. The number is small because the dashboard's
	// home page reads their votes.
	stuckExamined = 50
	// stuckListed is how many stuck releases are described.
	stuckListed = 5
	// unseenAfter is how long a release waits for a rebuilder that has never sent a
	// heartbeat, before the rebuilder counts as absent. Rebuilders of the oldest version
	// send none.
	unseenAfter = time.Hour
)

// Stuck describes releases that cannot be signed unless somebody acts.
type Stuck struct {
	Releases []StuckRelease // the first few, which are described in detail
	// Count includes the releases that are not in Releases.
	Count int
	More  bool // not all open releases were examined, so Count may be too low
}

// StuckRelease is a release that cannot be signed unless somebody acts.
type StuckRelease struct {
	Listed

	Why  string            // one sentence without a full stop; contains no digest
	Code policy.ReasonCode // the machine-readable form of Why

	Absent bool // it waits for rebuilders that have no process online, and Why begins with their names
}

// FindStuck counts the stuck releases, and describes up to stuckListed of them. It
// examines the 50 open releases with the nearest deadlines, and the 50 newest that are
// being built. work holds the rebuilders' heartbeats, by rebuilder name.
//
// A release is stuck if it is held (too many operators built different files), or if
// fewer operators than the threshold have built it or are expected to. A rebuilder is not
// expected to build it in two cases:
//
//   - It has no process online. See unseenAfter for an exception.
//   - It has reported a failure other than a restart, and is not building again.
//
// FindStuck uses only public data, so the result reveals nothing about builds whose
// digests are still secret.
func FindStuck(ctx context.Context, r Reader, p *policy.Policy, work map[string]WorkView, now attest.Time) (Stuck, error) {
	open, more, err := oldestAndNewest(ctx, r)
	if err != nil || len(open) == 0 {
		return Stuck{}, err
	}
	votes, err := r.VotesOf(ctx, releaseIDs(open))
	if err != nil {
		return Stuck{}, err
	}
	stuck := Stuck{More: more}
	for _, release := range open {
		suite, err := p.Suite(release.Suite)
		if err != nil {
			continue // a new policy has removed the suite, so the release is about to expire
		}
		expected, absent := expectedOperators(release, votes[release.Release], work, now)
		if release.State != bus.StateHeld && expected >= suite.Threshold {
			continue
		}
		stuck.Count++
		if len(stuck.Releases) == stuckListed {
			continue
		}
		why := ""
		if len(absent) > 0 {
			why = "no process of " + Absence(absent, work, now) + "; "
		}
		stuck.Releases = append(stuck.Releases, StuckRelease{Listed: release, Why: why, Absent: len(absent) > 0})
	}
	return stuck, addReasons(ctx, r, stuck.Releases)
}

// Stuck reports whether v is being built, and fewer operators than the threshold have built
// it or are expected to. absent names the rebuilders that v waits for and that have no
// process online. One that has never sent a heartbeat is absent only after unseenAfter.
func (v *View) Stuck(work map[string]WorkView, now attest.Time) (stuck bool, absent []string) {
	expected, absent := expectedOperators(Listed{Release: v.Release, Opened: v.Opened}, v.Votes, work, now)
	return v.State == bus.StateBuilding && expected < v.Threshold, absent
}

func releaseIDs(releases []Listed) []attest.Digest {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	return ids
}

// oldestAndNewest returns the open releases with the nearest deadlines, followed by the
// newest ones that are being built. more reports whether others in between may be being
// built; it does not account for held releases.
func oldestAndNewest(ctx context.Context, r Reader) (open []Listed, more bool, err error) {
	open, err = r.NextDeadlines(ctx, stuckExamined)
	if err != nil || len(open) < stuckExamined {
		return open, false, err
	}
	newest, err := r.Listing(ctx, Filter{State: bus.StateBuilding}, stuckExamined)
	newest = slices.DeleteFunc(newest, func(l Listed) bool { return slices.Contains(open, l) })
	slices.Reverse(newest)
	return append(open, newest...), len(newest) == stuckExamined, err
}

// expectedOperators counts the operators that have built release or are expected to. absent
// names the rebuilders that the release waits for, but that are not online. One that has
// never sent a heartbeat is absent only after unseenAfter.
func expectedOperators(release Listed, votes []VoteView, work map[string]WorkView, now attest.Time) (expected int, absent []string) {
	operators := map[string]bool{}
	for _, v := range votes {
		// seen is false if the rebuilder has never sent a heartbeat. v.View is the status
		// of its vote.
		w, seen := work[v.Rebuilder]
		switch failed := v.View == policy.ViewBuildFailed || v.View == policy.ViewInfraError; {
		// The rebuilder has voted, or is building the release now.
		case !failed && v.View != policy.ViewPending, slices.Contains(w.Building, release.Release):
			operators[v.Operator] = true
		// The rebuilder has failed for another cause than a restart, and is not building
		// again. It is neither expected nor absent.
		case failed && v.Cause != attest.CauseRestart:
		// Its vote is pending, or a restart ended its build. It is expected if it is
		// online, or may be a rebuilder that sends no heartbeats.
		case w.Online(now), !seen && now < release.Opened.Add(unseenAfter):
			operators[v.Operator] = true
		default:
			absent = append(absent, v.Rebuilder)
		}
	}
	return len(operators), absent
}

// addReasons appends each release's stored reason, which names failures and dissent, to its
// Why, and sets its Code.
func addReasons(ctx context.Context, r Reader, stuck []StuckRelease) error {
	if len(stuck) == 0 {
		return nil
	}
	ids := make([]attest.Digest, len(stuck))
	for i, release := range stuck {
		ids[i] = release.Release
	}
	views, err := r.ReleasesOf(ctx, ids)
	for _, v := range views {
		s := &stuck[slices.Index(ids, v.Release)]
		s.Code = v.Code
		if s.Absent { // the absent rebuilders are the main reason, and the stored kind does not describe that
			s.Code.Kind = policy.ReasonOther
		}
		s.Why += v.Reason
	}
	return err
}
