package rollback

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/served"
)

// After a restore of the server from a backup, the site can serve an index that the server has
// lost. The server's record of what the index has listed then ends too early.

// repeatLostRollbacks turns a request for the last release of a package into a request for the
// served files, if a restore has lost the rollback to them. The user repeats that rollback, so
// only the admins' permission is missing, and nothing more is withdrawn.
func (r *rollback) repeatLostRollbacks() {
	var requests []history.Request
	for _, q := range r.requests {
		var wanted []history.Request
		for position, x := range r.indexes {
			for _, f := range x.findRolledBackTo(q) {
				wanted = append(wanted, history.Request{Name: f.Name, File: &f, Index: position})
			}
		}
		if wanted == nil {
			wanted = append(wanted, q)
		}
		requests = append(requests, wanted...)
	}
	r.requests = requests
}

// findRolledBackTo returns the served files of the newest release that q names, if q has no
// version, the server has lost the served index, and the last signed index has a later release.
func (x *indexRollback) findRolledBackTo(q history.Request) []history.File {
	if q.File != nil || q.Version != "" || x.facts.Host == nil || !x.served.Standing.IsLost() {
		return nil
	}
	isOther := func(f history.File) bool {
		return !slices.Contains([]string{f.Name, f.Source, x.facts.ReleaseOf(f).Source}, q.Name)
	}
	served := slices.DeleteFunc(slices.Clone(x.facts.Host.Served), isOther)
	if len(served) == 0 {
		return nil
	}
	newest := slices.MaxFunc(served, x.facts.CompareSources)
	// A later release that the site holds is on its way there, and was not rolled back.
	wasRolledBack := func(s history.Span) bool {
		return s.IsListed() && !isOther(s.File) && x.facts.CompareSources(s.File, newest) > 0 && !slices.Contains(x.facts.Host.Carried, s.File)
	}
	if x.facts.Withdrawn[newest.SHA256] != history.NotWithdrawn || !slices.ContainsFunc(x.facts.Spans, wasRolledBack) {
		return nil
	}
	return slices.DeleteFunc(served, func(f history.File) bool { return x.facts.ReleaseOf(f) != x.facts.ReleaseOf(newest) })
}

// checkNoReleaseIsLost refuses a rollback if the repository lists files of the affected packages
// that the server has lost. The rollback would mistake the release before them for the bad one.
func (r *rollback) checkNoReleaseIsLost() error {
	if !r.publishes() {
		return r.checkNoHostIsAhead()
	}
	// The usual way out is publish, but that fails while a thief's version is in the way. So a
	// rollback of versions that are not served must pass.
	if r.namesOnlyUnservedVersions() {
		return nil
	}
	var lost []history.File
	var versions, displaced []string
	mayBeBad := true
	for _, x := range r.indexes {
		files := x.findLost()
		if len(files) == 0 {
			continue
		}
		paths, followsWithdrawal, err := x.findDisplaced()
		if err != nil {
			return err
		}
		if lost == nil { // Each index spells the versions in its own way.
			for _, f := range files {
				versions = appendNew(versions, words.Plain(f.Source+" "+f.SourceVersion))
			}
		}
		lost = append(lost, files...)
		displaced = append(displaced, paths...)
		mayBeBad = mayBeBad && !followsWithdrawal
	}
	if len(lost) == 0 {
		return nil
	}

	err := failure.Newf(failure.Refused, "%v lists %s, but a restore of the server has lost that index; nothing was changed", r.place(), listFiles(lost))
	// A release that follows a withdrawn one is probably its fix.
	if mayBeBad {
		// The signer knows nothing of the lost files, so an ordinary publish can return to the
		// files of the backup, without the admins' permission for a rollback.
		err = failure.Advise(err, "if the signer refuses these files, and they are bad, go back to the versions of the backup with `%s`",
			r.publishCommand(append(removeFlags(lost), displaced...)...))
	}
	return failure.Advise(err, "first %s; then repeat this command", served.CatchUpAdvice(versions, r.publishCommand()))
}

// checkNoHostIsAhead refuses a rollback without a repository if the server knows that a restore
// has lost the served index. The plan would be about versions that clients no longer get.
func (r *rollback) checkNoHostIsAhead() error {
	for _, x := range r.indexes {
		if served.Compare(x.host.Served, x.host.Last) != served.Ahead {
			continue
		}
		place := publish.Place{Dir: unknownDir, Remote: words.Plain(x.host.Remote)}
		err := failure.Newf(failure.Refused, "clients get a later %v than the restored server knows; nothing was changed", x.index.Name())
		return failure.Advise(err, "name the repository, so that the command sees what clients get: `%s`", r.commandFor(r.Index, place.Flags(), r.Packages))
	}
	return nil
}

// findLost returns the files of the affected packages that the site's index lists and the
// server's record lacks, if the server has lost that index. It omits the files that the user has
// passed.
func (x *indexRollback) findLost() []history.File {
	if !x.served.Standing.IsLost() {
		return nil
	}
	var lost []history.File
	for _, e := range x.served.Served.Entries() {
		isConcerned := slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.Name == e.Name || s.Source == e.Source })
		isRecorded := slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.SHA256 == e.SHA256 })
		_, isGiven := x.copies[e.SHA256]
		if isConcerned && !isRecorded && !isGiven {
			lost = appendNew(lost, indexrecord.FileOf(e))
		}
	}
	return lost
}

// findDisplaced returns the paths of the files of the affected packages that the restored server
// believes to be listed, but that the site no longer lists. A file that is not on this machine
// gets a path in the working directory. hasWithdrawn reports whether one of them is withdrawn.
func (x *indexRollback) findDisplaced() (paths []string, hasWithdrawn bool, _ error) {
	for _, s := range x.facts.Spans {
		isServed := slices.ContainsFunc(x.served.Served.Entries(), func(e repoindex.Entry) bool { return e.SHA256 == s.SHA256 })
		if !s.IsListed() || isServed {
			continue
		}
		hasWithdrawn = hasWithdrawn || x.facts.Withdrawn[s.SHA256] != history.NotWithdrawn
		// Stand-ins are skipped here, and so get the fallback path.
		if err := x.readStoredCopies(s.FileName); err != nil {
			return nil, false, err
		}
		paths = append(paths, cmp.Or(x.copies[s.SHA256].Path, "./"+words.Plain(s.FileName)))
	}
	return paths, hasWithdrawn, nil
}

// catchUpTime is how long after a restore a release may be one that the restore has lost, and
// that somebody has submitted again.
const catchUpTime = 7 * 24 * time.Hour

// checkNoRollbackIsLost refuses a name without a version if a restore may have lost a later
// release of that package together with its rollback. The record then has no trace of either,
// so the repeated command would take the good release back.
func (r *rollback) checkNoRollbackIsLost(ctx context.Context) error {
	restored, err := r.findLastRestore(ctx)
	if err != nil || restored.IsZero() {
		return err
	}
	mayPrecedeLoss := func(release *bus.ReleaseStatus) bool { return release.Opened < restored.Add(catchUpTime) }
	for _, q := range r.requests {
		if q.Version != "" || q.File != nil {
			continue
		}
		plans, _ := history.Choose(r.histories(), q) // The final choice reports any refusal.
		for i, plan := range plans {
			x := r.participants()[i]
			if len(plan.Releases) == 0 || x.facts.Withdrawn[plan.Releases[0].SHA256] != history.NotWithdrawn {
				continue
			}
			last := plan.Releases[0]
			attempts, err := x.facts.attemptsAt(ctx, x.facts.ReleaseOf(last))
			if err != nil {
				return err
			}
			if len(attempts) == 0 || slices.ContainsFunc(attempts, mayPrecedeLoss) {
				err := failure.Usagef("the last release of %s that the server knows is %s, but a restore may have lost a later one and its rollback; nothing was changed",
					q.Name, words.Plain(last.SourceVersion))
				return r.adviseNamingVersion(failure.Advise(err, "if you are repeating a rollback that clients have got already, there is nothing to do"), q.Name, last)
			}
		}
	}
	return nil
}

// findLastRestore returns when the present log began, or zero if it is the first one.
func (r *rollback) findLastRestore(ctx context.Context) (restored attest.Time, _ error) {
	trust, err := r.publisher.FollowPolicies(ctx)
	if err != nil {
		return restored, publisher.AdviseRetry(err)
	}
	chain, err := trust.Chain()
	if err != nil {
		return restored, err
	}
	origin := chain.Oldest().Log.Origin
	for _, v := range chain.Since(0) {
		if v.Log.Origin != origin {
			origin = v.Log.Origin
			restored = v.Issued
		}
	}
	return restored, nil
}
