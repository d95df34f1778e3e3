package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/remote"
)

func publicationsOf(indexes []*indexRollback) []publish.Publication {
	var changes []publish.Publication
	for _, x := range indexes {
		changes = append(changes, x.publication())
	}
	return changes
}

// publication returns the change that the rollback's plan makes to the index: it removes
// the bad files, and adds older files again, which must already have been fetched. Awaited
// lists the files whose versions the signer may refuse until it has seen the admins' new
// permissions and withdrawals.
func (x *indexRollback) publication() publish.Publication {
	change := publish.Publication{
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

// uploadReturning uploads the older files that the indexes will list again, if the
// repository is remote (a bucket or a Git branch). If there is nothing to upload but an
// index will be signed, it checks for write access instead.
func (r *rollback) uploadReturning(ctx context.Context) error {
	if !r.publishes() {
		return nil
	}
	return r.site.UploadPackages(ctx)
}

// publish gets the new indexes signed, and makes them available to clients. It does so even
// if the plan changes nothing, because that completes a run that was interrupted after
// signing, and supersedes a signed index that the remote does not serve.
func (r *rollback) publish(ctx context.Context) error {
	err := r.site.Publish(ctx, publicationsOf(r.indexes), r.report)
	if errors.Is(err, remote.ErrChanged) {
		return err // The rollback starts again by itself.
	}
	if err != nil && r.Remote != "" && !r.changesAnyIndex() {
		return failure.Advise(err, "the served indexes list no bad version; to repeat what has failed, run `%s`", r.command(r.arguments()...))
	}
	if err != nil {
		return failure.Advise(err, "the admins have signed the rollback, but it is not published; to finish it, run `%s`", r.command(r.arguments()...))
	}
	for _, x := range r.indexes {
		if err := x.checkOffers(ctx); err != nil {
			return err
		}
	}
	r.reportResult()
	return nil
}

// checkOffers checks that clients get the planned files from the last signed index. If the
// repository is a local directory, they may not: another run may have changed the directory
// meanwhile, or this run may have completed an interrupted publication there.
func (x *indexRollback) checkOffers(ctx context.Context) error {
	if x.Remote != "" {
		return nil // Any other signature would have made the rollback start again.
	}
	last, err := x.readLastSigned(ctx)
	if err != nil {
		return err
	}
	if last == nil {
		return fmt.Errorf("the server has lost %v during the rollback", x.index.Name())
	}
	differences := x.plan.CompareWith(x.format, last.Packages)
	if len(differences) == 0 {
		return nil
	}
	first := differences[0]
	err = fmt.Errorf("the index has changed during the rollback: for %s, it offers %s instead of %s",
		x.describeSlots(first.Slot), versionOf(first.Before), versionOf(first.After))
	return failure.Advise(err, "to see what is left to do, run `%s`", x.command(x.arguments()...))
}
