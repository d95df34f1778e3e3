package publish

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// ErrWrongPlace marks the error about a directory or a remote (a bucket or a Git branch)
// that has no index, or the index of another repository.
var ErrWrongPlace = errors.New("the repository is in another place")

// AdviseWrongPlace marks err with [ErrWrongPlace], and adds advice. err must be about a
// directory or remote that lacks the repository. remote is the address of the remote, or ""
// for a directory.
//
// The advice deliberately mentions neither --restore, which rebuilds the repository from
// the last signed index, nor --supersede, which overrides that index. In the wrong place,
// either flag gets an index signed that the real repository lacks, and --supersede also
// drops the packages of all other products.
func AdviseWrongPlace(err error, remote string) error {
	err = failure.Mark(err, ErrWrongPlace)
	err = failure.Advise(err, "only if no place has the repository any more, see docs/guides/repositories.md#restore-a-lost-repository")
	return adviseRightPlace(err, remote)
}

// adviseRightPlace adds to err the advice to correct the directory, or the address if remote is not "".
func adviseRightPlace(err error, remote string) error {
	if remote == "" {
		return failure.Advise(err, "the directory is probably not the one that has the repository; name the directory from which your users get their packages")
	}
	return failure.Advise(err, "REMOTE in the job, or --remote, probably points to another place than the repository; "+
		"use the address from which your users get their packages, which is the same for all products of the suite; "+
		"if the tagged workflow sets REMOTE, commit the change and tag a new version")
}

// mayReplace reports whether the user has allowed the run to replace the existing index,
// with --supersede or --restore.
func (p Publication) mayReplace() bool { return p.Supersede || p.Restore }

// wrongPlacef returns a refusal that wraps [ErrStale] and [ErrWrongPlace], with the advice
// of [AdviseWrongPlace].
func (b *base) wrongPlacef(format string, args ...any) error {
	return AdviseWrongPlace(b.stalef(format, args...), b.request.Remote)
}

// checkSameRepository returns [ErrWrongPlace] if listed, the entries of an index that the
// coordinators do not know, shares no package name with the last signed index. An empty
// listed passes, because its index may merely be damaged. Any index passes if there are no
// signed packages to compare with.
func (b *base) checkSameRepository(ctx context.Context, listed []repoindex.Entry) error {
	last, err := signindex.LastSigned(ctx, b.publishRun.Client, b.target)
	if err != nil || last == nil {
		return err
	}
	if len(listed) == 0 || len(last.Packages) == 0 {
		return nil
	}
	isSigned := map[string]bool{}
	for _, e := range last.Packages {
		isSigned[e.Name] = true
	}
	if slices.ContainsFunc(listed, func(e repoindex.Entry) bool { return isSigned[e.Name] }) {
		return nil
	}
	return b.wrongPlacef("it has another repository, which lists %s, while %v lists %s", summarizePackages(listed), b.indexName, summarizePackages(last.Packages))
}
