package statement

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// reviewTimeout limits the search for the files and releases that a withdrawal affects,
// because a withdrawal is urgent.
const reviewTimeout = 20 * time.Second

// reviewRelease shows the files and the other releases that the withdrawal of release
// stops, and prompts for confirmation if there are other releases. A withdrawal stops the
// release's files everywhere, and thus other releases with the same files, unless it has
// OnlyRelease set. A publisher's withdrawal stops only that publisher's releases.
//
// A failed search causes only a warning, because nothing may keep an admin from stopping a
// release.
func (d *WithdrawalDraft) reviewRelease(ctx context.Context, release attest.Digest) error {
	if d.Statement.OnlyRelease {
		return nil
	}
	files, attempts, err := d.findCovered(ctx, release)
	if errors.Is(err, query.ErrUnknown) {
		return nil // not a release; the caller may then try it as a file
	}
	if err != nil {
		d.Warn("this may stop more files and releases than are listed: %v", err)
	}
	// Record the other releases that are stopped too, for the result. Leave out the attempts
	// at this release's own request, and the releases that a publisher cannot stop.
	d.others = slices.DeleteFunc(files.sharers(), func(s sharer) bool {
		isSpared := d.Statement.Role == attest.RolePublisher && s.Publisher != d.Statement.By
		return isSpared || slices.Contains(attempts, s.Release)
	})
	d.showFiles("this withdraws", files)
	d.showSharers("this also stops", d.others, files)
	if len(d.others) == 0 {
		return nil
	}
	d.Hint("a later release with one of these files is stopped too; to spare the shared files, use --only-release, and have an admin withdraw each bad file with --only-file")
	return d.Ask(ctx, "Stop the other releases too?")
}

// findCovered returns the files that the withdrawal of release covers, and the attempts,
// which are all releases that were opened for the same request. After an error it returns
// what it has found.
func (d *WithdrawalDraft) findCovered(ctx context.Context, release attest.Digest) (files affectedFiles, attempts []attest.Digest, err error) {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	attempts, err = attemptsAt(ctx, d.Conn, release)
	if err != nil {
		return nil, nil, err
	}
	err = files.addAttempts(ctx, d.Conn, attempts)
	return files, attempts, err
}

// reviewFile shows the releases that the withdrawal of file stops, and prompts for
// confirmation if there are several.
func (d *WithdrawalDraft) reviewFile(ctx context.Context, file affectedFile) error {
	files := affectedFiles{file}
	sharers := files.sharers()
	d.showFiles("this withdraws", files)
	d.showSharers("this stops", sharers, files)
	if len(sharers) <= 1 {
		return nil
	}
	return d.Ask(ctx, "Stop all these releases?")
}

// isUndecided reports whether the withdrawal is of a release, and no attempt at that
// release's request has a decision. It returns false if a query fails.
func (d *WithdrawalDraft) isUndecided(ctx context.Context) bool {
	if d.Statement.Release.IsZero() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	attempts, err := attemptsAt(ctx, d.Conn, d.Statement.Release)
	if err != nil {
		return false
	}
	for _, attempt := range attempts {
		s, err := StatusOf(ctx, d.Conn, attempt)
		if err != nil || s.LogIndex != nil || len(s.Artifacts) > 0 {
			return false
		}
	}
	return true
}

// findRollbackArguments returns the arguments with which reprosign rollback takes the
// withdrawn package out of an index, or nil if no such package is known. The withdrawal is
// complete without them, so errors are ignored.
func (d *WithdrawalDraft) findRollbackArguments(ctx context.Context) []string {
	if d.Statement.OnlyRelease {
		return nil
	}
	release := d.Statement.Release
	// For the withdrawal of a file, use a release that contains it.
	if release.IsZero() && len(d.holders) > 0 {
		release = d.holders[0].Release
	}
	if release.IsZero() {
		return findPackageIn(d.target.File)
	}
	s, err := StatusOf(ctx, d.Conn, release)
	if err != nil {
		return nil
	}
	for _, a := range s.Artifacts {
		isCovered := d.Statement.File.IsZero() || d.Statement.File == a.SHA256
		if isCovered && FormatOfPackage(a.Name) != nil {
			return []string{s.Source + "=" + s.Version, "--suite", s.Suite}
		}
	}
	return nil
}

// findPackageIn returns the argument NAME=VERSION for the package file at path. It returns
// nil if path is empty or is not a readable package.
func findPackageIn(path string) []string {
	format := FormatOfPackage(path)
	if format == nil {
		return nil
	}
	p, err := repodir.ReadPackage(format.Name, "", path)
	if err != nil {
		return nil
	}
	return []string{p.Name + "=" + p.Version}
}

// FormatOfPackage returns the format of the indexes that can list a file with this name, or nil.
func FormatOfPackage(name string) *indexformat.Format {
	for _, format := range indexformat.All() {
		if repodir.EndingOf(format, name) != "" {
			return format
		}
	}
	return nil
}
