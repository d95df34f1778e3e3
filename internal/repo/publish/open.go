package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// open opens and locks the run's index in its directory, and finishes any interrupted run.
// If that publishes an index, open also returns its result. If the policy has renamed the
// index, the opened repository takes over the packages that were published under the
// earlier name.
func (run *publishRun) open(ctx context.Context) (*repodir.Repository, *signindex.Result, error) {
	dir := run.request.Dir
	name := run.target.PublishedAs(run.format)
	var earlierNames []string
	for _, found := range repodir.Find(dir, run.format.Name) {
		// Collect the names under which the run's index was published before a rename.
		// Refuse if another index of the policy has the run's name, both here and in the
		// policy.
		switch owner := signindex.OwnerOf(found, run.format); {
		case found.Name != name && owner == run.target.Name():
			earlierNames = append(earlierNames, found.Name)
		case found.Name == name && owner != run.target.Name() && isPublishedAs(run.Client, owner, name):
			return nil, nil, run.errOtherOwner(name, owner)
		}
	}
	r, result, err := run.openNamed(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	// Continue takes over the packages and fields of other only if other has a later date.
	for _, earlierName := range earlierNames {
		other, _, err := run.openNamed(ctx, earlierName)
		if err == nil {
			r.Continue(other)
			err = other.Close()
		}
		if err != nil {
			return nil, nil, errors.Join(err, r.Close())
		}
	}
	return r, result, nil
}

func (run *publishRun) errOtherOwner(name string, owner signindex.Name) error {
	advice := "if both indexes are meant to be on this host, publish each of them in a directory of its own"
	if name != repodir.Repodata {
		advice += ", or have the admins change published_as for one of them"
	}
	err := failure.Usagef("%s in %s is %v, not %v", name, run.request.place(), owner, run.target.Name())
	return adviseRightPlace(failure.Advise(err, "%s", advice), run.request.Remote)
}

// poolFilesIn returns the paths of the index's packages in dir, whether or not they are listed.
func poolFilesIn(t signindex.Target, dir string) []string {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil
	}
	return repodir.PoolFiles(dir, format.Name, t.PublishedAs(format))
}

// isPublishedAs reports whether the policy has the index n, and publishes it under name.
func isPublishedAs(c *publisher.Client, n signindex.Name, name string) bool {
	suite, err := c.Policy.Suite(n.Suite)
	if err != nil {
		return false
	}
	index, err := suite.Index(n.Index)
	if err != nil {
		return false
	}
	format, err := indexformat.Lookup(index.Format)
	return err == nil && signindex.Target{Suite: suite, Index: index}.PublishedAs(format) == name
}

// openNamed opens the repository that clients know as name, waiting while another process
// holds its lock. It then finishes any interrupted run, and returns the result of
// [publishRun.finishEarlier].
func (run *publishRun) openNamed(ctx context.Context, name string) (r *repodir.Repository, result *signindex.Result, err error) {
	open := run.cache.Open
	if run.request.Restore || run.request.site.isRemote() { // An interrupted upload can leave parts of an index.
		open = run.cache.OpenToRestore
	}
	err = run.awaitLock(ctx, name, func() (err error) {
		r, err = open(run.request.Dir, run.target.Index.Format, name)
		return err
	})
	if errors.Is(err, repodir.ErrDamaged) {
		err = run.adviseRepair(err)
	}
	if err != nil {
		return nil, nil, err
	}
	result, err = run.finishEarlier(ctx, r)
	if err != nil {
		return nil, nil, errors.Join(err, r.Close())
	}
	return r, result, nil
}

// awaitLock calls open repeatedly while it fails with [repodir.ErrInUse], until the
// deadline. name identifies the repository in messages.
func (run *publishRun) awaitLock(ctx context.Context, name string, open func() error) error {
	return run.Poll(ctx, func() (reason string, err error) {
		err = open()
		if errors.Is(err, repodir.ErrInUse) {
			return fmt.Sprintf("another process is publishing %s in %s", name, run.request.Dir), nil
		}
		return "", err
	})
}

// finishEarlier gets the pending index of an interrupted run signed and publishes it, or
// discards it if it is refused or was deleted. It returns a result only if it has published
// an index.
func (run *publishRun) finishEarlier(ctx context.Context, r *repodir.Repository) (*signindex.Result, error) {
	pending, isPending := r.Pending()
	if !isPending {
		return nil, nil
	}
	x, err := readWritten(r, pending.Path)
	if errors.Is(err, fs.ErrNotExist) {
		run.Progress.Warnf("the index of an interrupted run was deleted from %s, and is not published", run.request.Dir)
		return nil, r.Discard()
	}
	if err != nil {
		return nil, err
	}
	request, err := attest.ParseIndexRequest(pending.Note)
	if err != nil {
		return nil, fmt.Errorf("reading the request for %s: %w", pending.Path, err)
	}
	// Finish the pending index as a separate run without changes. It has none of this run's
	// changes, so they must not count when the index that it continues (its [base]) is
	// checked.
	earlier := &publishRun{Client: run.Client, request: Publication{Dir: run.request.Dir, signedRPMs: run.request.signedRPMs}, target: run.target, format: run.format, evidenceWriter: run.evidenceWriter}
	q, err := earlier.newRequest(x, signindex.NameOf(request))
	if err != nil {
		return nil, err
	}
	q.Digest = attest.SHA256(pending.Note) // Another publisher may have made the request.
	q.Base = &base{publishRun: earlier, indexName: q.IndexName, path: r.Base()}
	before, _ := signindex.ReadEntries(r.Base()) // A new repository has no index.
	awaitDifference := run.compareAhead(before, x)
	result, err := earlier.finish(ctx, q, r, func(*signindex.FilesDatabase) (*bus.IndexStatus, error) { return q.Resume(ctx) })
	switch {
	case errors.Is(err, publisher.ErrRefused):
		run.Progress.Warnf("the index of an interrupted run is not published: %v", err)
		return nil, nil
	case errors.Is(err, evidence.ErrNotVerified):
		return nil, failure.Advise(fmt.Errorf("finishing an interrupted run: %w", err), "check the setting trust; to abandon that run, delete %s", pending.Path)
	case err != nil:
		return nil, fmt.Errorf("finishing an interrupted run, before anything else is changed: %w", err)
	}
	run.Progress.Warnf("the index of an interrupted run is published now")
	run.recordChanges(awaitDifference)
	return result, nil
}
