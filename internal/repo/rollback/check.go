package rollback

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// check tests the plan of a rollback without signing anything. For each index, it checks
// that the returning files, the older packages that are to be listed again, may be listed.
// If the command publishes to a repository, it also fetches these files, and gets the
// signer's verdict on the next version of each index.
func (r *rollback) check(ctx context.Context) error {
	for _, x := range r.indexes {
		// A stolen key affects all files of a release, so do not suggest rolling back the
		// other index alone.
		if err := x.checkNotStopped(ctx); err != nil {
			return err
		}
		if err := x.checkReturningAreAllowed(ctx); err != nil {
			return r.adviseOthersAlone(err, r.without(x))
		}
		if err := x.fetchReturning(ctx); err != nil {
			return r.adviseOthersAlone(err, r.without(x))
		}
	}
	if !r.publishes() {
		return nil
	}
	// Site.Check also finishes a publication that was interrupted in the directory, and
	// finds the new packages that uploadReturning uploads later.
	var refused []*signindex.Result
	err := r.site.Check(ctx, publicationsOf(r.indexes), func(result *signindex.Result) error {
		refused = append(refused, result)
		return r.report(result)
	})
	switch {
	case errors.Is(err, publish.ErrStale):
		return r.adviseOnOutdated(ctx, err)
	case errors.Is(err, publisher.ErrRefused) || errors.Is(err, evidence.ErrNotVerified):
		return r.adviseOnRefusal(ctx, err, refused)
	}
	return err
}

// findPassingAlone returns the indexes that pass the signer's check by themselves, after
// all indexes together have failed it.
func (r *rollback) findPassingAlone(ctx context.Context) []*indexRollback {
	if len(r.indexes) == 1 {
		return nil
	}
	ignore := func(*signindex.Result) error { return nil } // The first check has reported the refusals.
	return slices.DeleteFunc(slices.Clone(r.indexes), func(x *indexRollback) bool {
		return r.site.Check(ctx, []publish.Publication{x.publication()}, ignore) != nil
	})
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
