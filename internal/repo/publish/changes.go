package publish

import (
	"sync"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// compareAhead starts to compare x with the entries in before, in the background, so that
// the comparison runs while the signer works. The returned function waits for the result.
func (run *publishRun) compareAhead(before []repoindex.Entry, x *signindex.Index) (await func() (history.Difference, error)) {
	await = sync.OnceValues(func() (history.Difference, error) {
		after, err := x.Entries()
		if err != nil {
			return history.Difference{}, err
		}
		// An apt index can repeat the component main under a second name, its twin. Treat
		// both as main, so that no change is reported twice.
		twin := twinIn(run.format.Name, x.Path)
		return history.Between(run.format, withTwinAsMain(before, twin), withTwinAsMain(after, twin)), nil
	})
	go func() { _, _ = await() }() // The next call gets the result.
	return await
}

// recordChanges appends to run.changes what the newly published index changes for clients.
// It warns about new files that clients will not install.
func (run *publishRun) recordChanges(awaitDifference func() (history.Difference, error)) {
	// A rollback prints its own plan. On a remote it can also change packages outside that
	// plan, so its changes are recorded there.
	if run.request.IsRollback && !run.request.site.isRemote() {
		return
	}
	difference, err := awaitDifference()
	if err != nil {
		run.Progress.Warnf("the index is published, but its changes cannot be shown: %v", err)
		return
	}
	if run.changes == nil {
		run.changes = []history.Update{}
	}
	run.changes = append(run.changes, difference.Updates()...)
	if run.request.IsRollback {
		return
	}
	// Warn of new files that a listed higher version hides from clients.
	run.reviewOutranked(difference)
	for _, r := range difference.SameVersions() {
		run.Progress.Warnf("%s replaces %s, which has the same version but other content; machines that have %s %s may never get the new file, so build it with a higher version",
			r.New.FileName, r.Other.FileName, r.Other.Name, r.Other.Version)
	}
}

// withChanges sets result.Changes, and returns result. If result is nil but the run has
// recorded changes after finishing an interrupted run, it returns that run's result, so
// that its changes are reported even after a failure.
func (run *publishRun) withChanges(result *signindex.Result) *signindex.Result {
	if result == nil && run.resumed != nil && run.changes != nil {
		result = run.resumed
		result.Written = nil // The run must not look like a success.
	}
	if result != nil {
		result.Changes = run.changes
	}
	return result
}
