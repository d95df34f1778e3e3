package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// publishedAs returns the name by which clients know the index: the distribution for apt,
// the database for pacman, or the directory repodata for rpm.
func (t IndexTarget) publishedAs(format *indexformat.Format) string {
	// The format is rpm.
	if format.SignerReadsPackages {
		return repository.Repodata
	}
	// The format is pacman.
	if format.Unnamed {
		return cmp.Or(t.Index.PublishedAs, t.Index.Name)
	}
	return cmp.Or(t.Index.PublishedAs, t.Suite.Name)
}

// open opens and locks the run's index in its directory, and finishes any interrupted run.
// If that publishes an index, open also returns its result. If the policy has renamed the
// index, the opened repository takes over the packages that were published under the
// earlier name.
func (run *publishRun) open(ctx context.Context) (*repository.Repository, *IndexResult, error) {
	dir := run.request.Dir
	name := run.target.publishedAs(run.format)
	var earlierNames []string
	for _, found := range repository.Find(dir, run.format.Name) {
		// Collect the names under which the run's index was published before a rename.
		// Refuse if another index of the policy has the run's name, both here and in the
		// policy.
		switch owner := ownerOf(found, run.format); {
		case found.Name != name && owner == run.target.Name():
			earlierNames = append(earlierNames, found.Name)
		case found.Name == name && owner != run.target.Name() && run.isPublishedAs(owner, name):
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

func (run *publishRun) errOtherOwner(name string, owner IndexName) error {
	advice := "if both indexes are meant to be on this host, publish each of them in a directory of its own"
	if name != repository.Repodata {
		advice += ", or have the admins change published_as for one of them"
	}
	err := failure.Usagef("%s in %s is %v, not %v", name, run.request.place(), owner, run.target.Name())
	return adviseRightPlace(failure.Advise(err, "%s", advice), run.request.Remote)
}

// ownerOf returns the name of the policy's index that found belongs to. It reads the name
// from found.Note, the request of a pending index, which is an index that was written but
// neither published nor discarded. Without such a request, it reads the evidence of the
// published index. It returns the zero value if neither can be read.
func ownerOf(found repository.Found, format *indexformat.Format) IndexName {
	request, err := attest.ParseIndexRequest(found.Note)
	if err != nil {
		_, request, _ = readEvidence(format.EvidencePath(found.Current))
	}
	return indexNameOf(request)
}

// isIn reports whether dir has a repository that belongs to the index t, according to
// [ownerOf].
func (t IndexTarget) isIn(dir string) bool {
	format, err := indexformat.Lookup(t.Index.Format)
	return err == nil && slices.ContainsFunc(repository.Find(dir, format.Name), func(found repository.Found) bool {
		return ownerOf(found, format) == t.Name()
	})
}

// findIn returns the repository in dir that a run for t would continue, and reports whether
// there is one. A repository with t's published name also qualifies if its evidence is
// damaged. If the policy has renamed the index, the result may have the earlier name.
func (t IndexTarget) findIn(dir string) (own repository.Found, isThere bool) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return own, false
	}
	for _, found := range repository.Find(dir, format.Name) {
		owner := ownerOf(found, format)
		isOwn := owner == t.Name()
		if found.Name == t.publishedAs(format) && (isOwn || owner == IndexName{}) {
			return found, true
		}
		if isOwn {
			own = found
			isThere = true
		}
	}
	return own, isThere
}

// poolFilesIn returns the paths of the index's packages in dir, whether or not they are listed.
func (t IndexTarget) poolFilesIn(dir string) []string {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil
	}
	return repository.PoolFiles(dir, format.Name, t.publishedAs(format))
}

// isPublishedAs reports whether the policy has the index n, and publishes it under name.
func (c *Client) isPublishedAs(n IndexName, name string) bool {
	suite, err := c.Policy.Suite(n.Suite)
	if err != nil {
		return false
	}
	index, err := suite.Index(n.Index)
	if err != nil {
		return false
	}
	format, err := indexformat.Lookup(index.Format)
	return err == nil && IndexTarget{suite, index}.publishedAs(format) == name
}

// openNamed opens the repository that clients know as name, waiting while another process
// holds its lock. It then finishes any interrupted run, and returns the result of
// [publishRun.finishEarlier].
func (run *publishRun) openNamed(ctx context.Context, name string) (r *repository.Repository, result *IndexResult, err error) {
	open := run.cache.Open
	if run.request.Restore || run.request.site.isRemote() { // An interrupted upload can leave parts of an index.
		open = run.cache.OpenToRestore
	}
	err = run.awaitLock(ctx, name, func() (err error) {
		r, err = open(run.request.Dir, run.target.Index.Format, name)
		return err
	})
	if errors.Is(err, repository.ErrDamaged) {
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

// awaitLock calls open repeatedly while it fails with [repository.ErrInUse], until the
// deadline. name identifies the repository in messages.
func (run *publishRun) awaitLock(ctx context.Context, name string, open func() error) error {
	return run.poll(ctx, func() (reason string, err error) {
		err = open()
		if errors.Is(err, repository.ErrInUse) {
			return fmt.Sprintf("another process is publishing %s in %s", name, run.request.Dir), nil
		}
		return "", err
	})
}

// finishEarlier gets the pending index of an interrupted run signed and publishes it, or
// discards it if it is refused or was deleted. It returns a result only if it has published
// an index.
func (run *publishRun) finishEarlier(ctx context.Context, r *repository.Repository) (*IndexResult, error) {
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
	q, err := earlier.newRequest(x, indexNameOf(request))
	if err != nil {
		return nil, err
	}
	q.digest = attest.SHA256(pending.Note) // Another publisher may have made the request.
	q.Base = &base{publishRun: earlier, indexName: q.indexName, path: r.Base()}
	before, _ := readEntries(r.Base()) // A new repository has no index.
	awaitDifference := run.compareAhead(before, x)
	result, err := earlier.finish(ctx, q, r, func(*filesDatabase) (*bus.IndexStatus, error) { return q.resume(ctx) })
	switch {
	case errors.Is(err, ErrRefused):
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
