package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
)

// check tests the rollback without signing anything. For each index, it checks that the returning
// files, the older packages that are to be listed again, may be listed. If the command publishes,
// it also fetches these files, and returns the checked plan of the publication.
func (r *rollback) check(ctx context.Context) (*publish.Plan, error) {
	var changes []publish.Change
	for _, x := range r.indexes {
		// A stolen key affects all files of a release, so do not suggest rolling back the
		// other index alone.
		if err := x.checkNotStopped(ctx); err != nil {
			return nil, err
		}
		if err := x.checkReturningAreAllowed(ctx); err != nil {
			return nil, r.adviseOthersAlone(err, r.without(x))
		}
		if err := x.fetchReturning(ctx); err != nil {
			return nil, r.adviseOthersAlone(err, r.without(x))
		}
		changes = append(changes, x.change())
	}
	if !r.publishes() {
		return nil, nil
	}

	edits, err := r.state.ReadEdits(ctx, changes...)
	if err != nil {
		return nil, err
	}
	plan, err := publish.NewPlan(r.state, edits)
	if err != nil {
		return nil, err
	}
	err = plan.Check(ctx)
	switch {
	case errors.Is(err, publish.ErrStale):
		return nil, r.adviseOnOutdated(err)
	case errors.Is(err, publisher.ErrRefused) || errors.Is(err, evidence.ErrNotVerified):
		return nil, plan.AdviseOnLostReleases(r.adviseOnRefusal(err, plan))
	case err != nil:
		return nil, err
	}
	for _, x := range r.indexes {
		if err := x.checkOffers(plan); err != nil {
			return nil, err
		}
	}
	return plan, nil
}

// checkOffers refuses a publication after which clients would not get the files that the
// rollback has shown. It passes a site that may also get the packages of other jobs.
func (x *indexRollback) checkOffers(plan *publish.Plan) error {
	if x.facts.Host != nil {
		return nil
	}
	listed, err := plan.Packages(x.index.Name())
	if err != nil {
		return err
	}
	differences := x.plan.CompareWith(x.format, listed)
	if len(differences) == 0 {
		return nil
	}
	first := differences[0]
	err = fmt.Errorf("for %s, the next index would offer %s instead of %s; nothing was changed",
		x.describeSlots(first.Slot), versionOf(first.Before), versionOf(first.After))
	return failure.Advise(err, "the server's record of the index may be wrong; a new index corrects it, so run `%s`, and then repeat this command",
		x.publishCommand(removeFlags(x.plan.Leaving)...))
}

// change returns what the rollback does to the index: it removes the bad files, and adds older
// files again, which must already have been fetched.
func (x *indexRollback) change() publish.Change {
	change := publish.Change{
		Name:       x.index.Name(),
		IsRollback: true,
		// The bad files are deleted, so that clients with an older index cannot install them either.
		Remove:  fileNames(x.plan.Leaving),
		Awaited: fileNames(slices.Concat(x.plan.Permitted, offersAfter(x.plan.Offers))),
	}
	for _, f := range x.plan.Fallbacks {
		change.Awaited = append(change.Awaited, f.File.FileName)
	}
	for _, f := range x.plan.Returning {
		change.Add = append(change.Add, x.copies[f.SHA256].Path)
	}
	return change
}

// execute gets the checked indexes signed, and delivers them. It does so even if the rollback
// changes nothing, because that supersedes a signed index that the site does not serve.
func (r *rollback) execute(ctx context.Context, plan *publish.Plan) error {
	err := plan.Execute(ctx)
	switch {
	case err == nil:
		r.reportResult()
		return nil
	case !r.changesAnyIndex():
		return failure.Advise(err, "the served indexes list no bad version; to repeat what has failed, run `%s`", r.command(r.arguments()...))
	}
	return failure.Advise(err, "the admins have signed the rollback, but it is not published; to finish it, run `%s`", r.command(r.arguments()...))
}

// without returns r.indexes without x.
func (r *rollback) without(x *indexRollback) []*indexRollback {
	return slices.DeleteFunc(slices.Clone(r.indexes), func(other *indexRollback) bool { return other == x })
}

// adviseOthersAlone adds to err, the error of one index, a command for each of others that
// has something to roll back. Each command rolls back only that index.
func (r *rollback) adviseOthersAlone(err error, others []*indexRollback) error {
	for _, x := range others {
		if len(x.plan.Bad) > 0 || x.plan.ChangesIndex() {
			name := x.index.Name()
			err = failure.Advise(err, "to roll back only %v, run `%s`", name, r.commandFor(name, r.placeFlags(), r.arguments()))
		}
	}
	return err
}
