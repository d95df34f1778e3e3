package evidencedir

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// add writes the evidence of the signed index x and of its packages to the repository's
// directory, and records x in the [inventory], which caches the findings of earlier runs.
// It records in u.problems why a file has no valid evidence. It then warns about files that
// clients will refuse, and deletes expired evidence.
func (u *update) add(ctx context.Context, x Index) error {
	// Load the inventory. After a change of the policy, this also verifies the stored
	// evidence again.
	if err := u.reconcileEvidence(ctx); err != nil {
		return err
	}
	// Only the open packages need a lookup: those that are new, have changed, or were left
	// unfinished by the last run.
	next, err := u.carryOver(ctx, x)
	if err != nil {
		return err
	}
	decisions, err := u.awaitDecisions(ctx, u.suites(x.Name), next.Open)
	if err != nil {
		return err
	}
	// Evidence that the inventory does not know is never deleted. So mark the new packages
	// as unlisted before their evidence is written. inventory.replace removes the marks
	// below.
	for file, d := range decisions {
		if len(d) > 0 && !u.inventory.needs(file) {
			u.inventory.Unlisted[file] = time.Now() // so that it expires if this run is interrupted
		}
	}
	if err := u.supplyEvidence(ctx, decisions); err != nil {
		return err
	}
	// Classify the open packages by the outcome.
	var open, complete, undecided sortedSet
	for _, file := range next.Open {
		switch {
		case u.problems[file] != nil || decisions.isWaiting(file):
			open = append(open, file)
		case u.dir.present[file]:
			complete = append(complete, file)
		default:
			undecided = append(undecided, file)
		}
	}
	next.Open = open
	next.Complete = next.Complete.union(complete)
	next.Undecided = next.Undecided.union(undecided)
	// Write the evidence of the index itself, and only then record its new listing.
	if err := u.store(ctx, x.Evidence, []attest.Digest{x.SHA256}); err != nil {
		return err
	}
	u.inventory.replace(x.Name, next, u.dir.present, time.Now())
	// If a restore from backup had lost this index, it is now published again.
	delete(u.lost, x.Name)
	// The new trust file is being withheld until the lost indexes are published again. x
	// may have been the last of them, so try again.
	if u.withholdsTrust {
		if err := u.advanceTrust(ctx); err != nil {
			return err
		}
	}
	for _, index := range u.checkedIndexes() {
		u.warnOfRefusedIndex(index)
		// Check only the packages of x, because the evidence of the other indexes' packages
		// may be outdated.
		if index == x.Name {
			u.warnOfRefusedPackages(index, x.Entries)
		}
	}
	if err := u.warnOfOutdatedLifts(ctx); err != nil {
		return err
	}
	return u.inventory.prune(u.dir, time.Now())
}

// carryOver returns the [listing] for x, which sorts its packages into complete (with
// evidence), undecided (without a decision) and open (to be looked up). A complete or
// undecided package keeps its state from the previous listing, unless the coordinator
// reports a change, or the evidence of a complete package is missing. All other packages
// are open.
func (u *update) carryOver(ctx context.Context, x Index) (*listing, error) {
	before := cmp.Or(u.inventory.Indexes[x.Name], &listing{})
	// changes.All means that every file counts as changed, as on the first run.
	changes, err := u.Conn.ChangedFiles(ctx, u.suites(x.Name), before.LogSize)
	if err != nil {
		return nil, err
	}
	if x.SHA256 == before.Index && !changes.All && len(changes.Files) == 0 {
		changes.LogSize = before.LogSize // so that a run without news rewrites no file
	}
	changed := setOf(changes.Files)
	complete := before.Complete
	undecided := before.Undecided
	next := &listing{Index: x.SHA256, LogSize: changes.LogSize, Complete: make(sortedSet, 0, len(complete)), Undecided: make(sortedSet, 0, len(undecided))}
	// All three sets are sorted, so skipTo can test membership in a single pass.
	for _, file := range newSortedSet(slices.Clone(x.Packages)) {
		switch isUnchanged := !changes.All && !changed[file]; {
		case isUnchanged && complete.skipTo(file) && u.dir.present[file]:
			next.Complete = append(next.Complete, file)
		case isUnchanged && undecided.skipTo(file):
			next.Undecided = append(next.Undecided, file)
		default:
			next.Open = append(next.Open, file)
		}
	}
	return next, nil
}
