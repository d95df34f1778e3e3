// Package publish implements reprosign publish. It changes the packages of a repository in
// a directory or on a remote, gets the new indexes signed, and makes them visible to clients.
// Begin with [All].
package publish

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Publication describes a change to a repository that package [repodir] manages.
// [All] applies it with one run ([publishRun]) for each index. A run has
// several rounds, each with its own signed index, if it adds more rpm packages than the
// signer reads at once.
//
// The signer's last signed index can differ from the index in the repository, for example
// if another job has published from another copy. A publication to a directory then does
// one of three things:
//
//   - By default, it is refused if it would undo the changes of the last signed index.
//   - With Supersede, it continues the directory's index, and so undoes these changes.
//   - With Restore, it first resets the directory to the last signed index.
//
// For a remote, see [continuation].
type Publication struct {
	Dir string
	// Remote, if set, is the address of a bucket or a Git branch that holds the repository.
	// It is used instead of Dir.
	Remote string

	Add, Remove []string // package files
	Name        signindex.Name
	Fields      []string // of a Release file, as NAME=VALUE
	Keep        string   // how many versions of each package are listed, or "all"; "" changes nothing
	Supersede   bool     // continue the index in Dir even if a later one was signed
	// Restore first resets Dir to the packages of the last signed index. Add may then also
	// name directories in which to look for the files of these packages.
	Restore bool
	// Prune, if set, is how long a package file stays in Dir when no index lists it.
	Prune *time.Duration

	// IsRollback marks Add and Remove as the exact change of a rollback, which goes back to
	// an older version of a package: no added file replaces another file, and a file to
	// remove may be gone already.
	IsRollback bool
	// Awaited holds the base names of older files that the admins allow as part of this
	// change, by a permission or by withdrawing a later version. If the signer's only
	// objection is to the versions of these files, the run retries for a limited time; see
	// [signindex.Request.Decide].
	Awaited []string

	// Confirm, if not nil, asks the user to confirm a doubtful restore.
	Confirm func(ctx context.Context, question string) (bool, error)
	// AcceptsLosses is set by --yes. It allows an index that cuts existing clients off,
	// such as an index without their component, a new file that some machines would miss or
	// should not get, and a restore about which [reviewRestores] has concerns.
	AcceptsLosses bool

	site   *Site          // nil unless a [Site] makes the change
	copies []string       // for a restore, the directories that were in Add
	fields []deb822.Field // parsed from Fields and Keep

	signedRPMs *signindex.Cache // shared by the rounds of a run, and by the runs of a [Site]

	otherArguments []string // the files and flags that concern only the repository's other index, for hints

	reviewed attest.Digest // the request of the last signed index that [reviewRestores] has seen

	addedPackages map[string]bool // names of the packages that earlier rounds have added

	// given and originals are set once Add differs from the user's list, because rpm
	// packages were replaced with signed copies or were split into rounds.
	given     []string          // Add as the user passed it
	originals map[string]string // maps each path in Add to the path that the user passed
	// isLaterRound is true in the rounds after the first.
	isLaterRound bool
}

// One applies p to a repository, gets the new index signed, and makes it visible to
// clients. It first publishes or discards the pending index of an interrupted call. If no
// index needs signing, the result and the error are nil, unless the published index lists a
// package that the signer now refuses.
//
// Unless p.Supersede or p.Restore is set, Publish refuses a directory that lacks the
// changes of the last signed index, except a new directory that would lose no listed
// package. After [publisher.ErrRefused] the refused index is not published, and its packages are not
// added. An interrupted call, an earlier round, a restore or pruning may still have changed
// the directory.
//
// Publish is meant for a single index. If [All] would report several results,
// Publish returns the last.
func One(ctx context.Context, c *publisher.Client, p Publication) (*signindex.Result, error) {
	var last *signindex.Result
	err := All(ctx, c, p, func(result *signindex.Result) error {
		last = result
		return nil
	})
	return last, err
}

// All is like [One] for every index that p concerns; one directory can
// serve both debs and rpms. It passes each result to report, and stops at the first error,
// except that in a directory, a publication that adds no packages continues after a
// refusal. An index with more new rpm packages than the signer reads at once is published
// in several rounds, each with its own result.
//
// If p.Remote is set, PublishAll continues the indexes that the remote serves, as described
// at [continuation]. It gets the signer's verdict on all indexes, and uploads the new
// packages, before it requests any signature. If an index needs several rounds, this covers
// only the first.
//
// PublishAll fails unless the added packages, or higher versions of their major versions, are
// listed. It also fails, after it has published, if their release has dropped a format; see
// [checkProducts].
func All(ctx context.Context, c *publisher.Client, p Publication, report func(*signindex.Result) error) error {
	if p.Prune != nil && *p.Prune < 0 {
		return failure.Usagef("--prune is negative; pass the time for which unlisted files are kept, such as 7d")
	}
	if p.Restore && p.Supersede {
		return failure.Usagef("--restore continues the last signed index, and --supersede undoes it; pass only one of them")
	}
	if p.Restore {
		p = p.separateCopies()
	}
	publish := publishInDirectory
	if p.Remote != "" {
		publish = publishOnRemote
	}
	var results []*signindex.Result
	err := publish(ctx, c, p, func(result *signindex.Result) error {
		results = append(results, result)
		return report(result)
	})
	if err != nil {
		return err
	}
	return checkProducts(ctx, c, p, results)
}

// publishInDirectory implements [All] for a local directory.
func publishInDirectory(ctx context.Context, c *publisher.Client, p Publication, report func(*signindex.Result) error) error {
	runs, err := planRuns(withProgress(c, withoutRepeats(c.Progress)), p)
	if err != nil {
		return err
	}
	removals := watchRemovals(runs)
	defer removals.warnOfCounterparts() // One index may change although the other is refused.
	scratch := &scratchDirectory{}
	defer scratch.remove()
	// No index changes before all packages are known to be readable.
	for _, run := range runs {
		if err := run.prepareFiles(ctx, scratch, len(runs) > 1); err != nil {
			return err
		}
	}
	// Likewise, the user confirms a doubtful restore before any index is signed.
	if err := reviewRestores(ctx, runs); err != nil {
		return err
	}
	var refusals error
	for _, run := range runs {
		if err := run.joinOtherIndexes(ctx, runs); err != nil {
			return errors.Join(refusals, err)
		}
		err := run.publishInRounds(ctx, report)
		refusals = errors.Join(refusals, err)
		// A publication that adds nothing continues after a refusal, so that it reports the
		// withdrawn packages of every index.
		if err != nil && (len(p.Add) > 0 || !errors.Is(err, publisher.ErrRefused)) {
			break
		}
	}
	return refusals
}

// publishOnce runs one round: it writes, signs and publishes a new index, if the repository
// needs one.
func (run *publishRun) publishOnce(ctx context.Context) (*signindex.Result, error) {
	p := run.request
	if !osfile.Exists(p.Dir) && !p.Restore {
		if err := run.checkMayCreate(ctx); err != nil {
			return nil, err
		}
	}
	if !p.site.isRemote() {
		webfile.RepairTop(p.Dir, run.Progress.Warnf)
	}
	result, err := run.makeRoomAndPublish(ctx)
	warnOfContradicted(ctx, run.Client, p.Add, result)
	return run.withChanges(result), err
}
