package rollback

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkNoReleaseIsLost refuses a rollback if the repository lists files of the affected
// packages that the server has forgotten, because it was restored from an older backup. The
// server's record of the files that each index has listed then lacks the last release, and
// the rollback would mistake the release before it for the bad one.
func (r *rollback) checkNoReleaseIsLost(ctx context.Context) error {
	if !r.publishes() {
		return nil
	}
	var lost []history.File
	var displaced []string
	for _, x := range r.indexes {
		files, err := x.findLost(ctx)
		if err != nil {
			return err
		}
		if len(files) == 0 {
			continue
		}
		paths, err := x.findDisplaced(ctx)
		if err != nil {
			return err
		}
		lost = append(lost, files...)
		displaced = append(displaced, paths...)
	}
	if len(lost) == 0 {
		return nil
	}

	// The signer knows nothing of the lost files, so an ordinary publish can return to the
	// files of the backup, without the admins' permission for a rollback.
	undo := r.publishCommand(append(removeFlags(lost), displaced...)...)
	err := failure.Newf(failure.Refused, "%s lists %s, but a restore of the server has lost that index; nothing was changed", r.repositoryName(), listFiles(lost))
	err = failure.Advise(err, "if the signer refuses these files, withdraw them, and go back to the versions of the backup with `%s`", undo)
	return failure.Advise(err, "first run `%s`, so that the server records them, and then repeat this command", r.publishCommand())
}

// findLost returns the files of the affected packages that the repository's index lists and
// the server's record lacks, if the server has lost that index in a restore. It omits the
// files that the user has passed.
func (x *indexRollback) findLost(ctx context.Context) ([]history.File, error) {
	var lost []history.File
	err := signindex.ReadLost(ctx, x.publisher, x.index, x.site.Dir, func(e repoindex.Entry) error {
		isConcerned := slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.Name == e.Name || s.Source == e.Source })
		isRecorded := slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.SHA256 == e.SHA256 })
		_, isGiven := x.copies[e.SHA256]
		if isConcerned && !isRecorded && !isGiven {
			lost = appendNew(lost, indexrecord.FileOf(e))
		}
		return nil
	})
	return lost, err
}

// findDisplaced returns the paths of the files of the affected packages that the restored
// server believes to be listed, but that the repository no longer lists. A file that is not
// on this machine gets a path in the working directory.
func (x *indexRollback) findDisplaced(ctx context.Context) ([]string, error) {
	served, _, err := x.site.Listing(ctx, x.index)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, s := range x.facts.Spans {
		isServed := slices.ContainsFunc(served, func(e repoindex.Entry) bool { return e.SHA256 == s.SHA256 })
		if !s.IsListed() || isServed {
			continue
		}
		// The copy of a remote repository has placeholders instead of packages. They are
		// skipped here, and so get the fallback path.
		if err := x.readStoredCopies(s.FileName); err != nil {
			return nil, err
		}
		paths = append(paths, cmp.Or(x.copies[s.SHA256].Path, "./"+words.Plain(s.FileName)))
	}
	return paths, nil
}
