package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
)

// check fetches the returning files, and gets the signer's verdict on the next version of
// each index. Without a repository there is no index to submit, so it only checks the files
// against the rule of each index. It signs nothing.
func (r *rollback) check(ctx context.Context) error {
	for _, x := range r.indexes {
		// A stolen key stops a whole release, so do not suggest rolling back the other
		// index alone.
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
	var refused []*publisher.IndexResult
	err := r.site.Check(ctx, publicationsOf(r.indexes), func(result *publisher.IndexResult) error {
		refused = append(refused, result)
		return r.report(result)
	})
	switch {
	case errors.Is(err, publisher.ErrStale):
		return r.adviseOnOutdated(ctx, err)
	case errors.Is(err, publisher.ErrRefused) || errors.Is(err, evidence.ErrNotVerified):
		return r.adviseOnRefusal(ctx, err, refused)
	}
	return err
}

// findPassingAlone returns the indexes that pass the check by themselves, after all indexes together have failed.
func (r *rollback) findPassingAlone(ctx context.Context) []*indexRollback {
	if len(r.indexes) == 1 {
		return nil
	}
	ignore := func(*publisher.IndexResult) error { return nil } // The first check has reported the refusals.
	return slices.DeleteFunc(slices.Clone(r.indexes), func(x *indexRollback) bool {
		return r.site.Check(ctx, []publisher.Publication{x.publication()}, ignore) != nil
	})
}

// without returns r.indexes without x.
func (r *rollback) without(x *indexRollback) []*indexRollback {
	return slices.DeleteFunc(slices.Clone(r.indexes), func(other *indexRollback) bool { return other == x })
}

// adviseOthersAlone adds to the error of one index the commands that roll back only the other indexes.
func (r *rollback) adviseOthersAlone(err error, others []*indexRollback) error {
	for _, x := range others {
		if len(x.plan.Bad) > 0 || x.plan.ChangesIndex() {
			name := x.index.Name()
			err = failure.Advise(err, "to roll back only %v, run `%s`", name, r.commandFor(name, r.placeFlags(), r.arguments()))
		}
	}
	return err
}
