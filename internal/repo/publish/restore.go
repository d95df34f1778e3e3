package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/download"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A restore (--restore) resets a copy of the repository to the last signed index, which the
// coordinator stores, and puts back the package files that the copy lacks. A run applies
// one [Publication] to one index, and its [base] is the index from which it starts.
//
// The steps are, in order:
//
//  1. [reviewRestores] shows what would change for clients, and may ask for confirmation.
//  2. [base.findRestorePoint] gets the last signed index, which must be the reviewed one.
//  3. [base.resetToLast] resets the next index to it.
//  4. [publishRun.restoreFiles] puts back the package files, after the run's own changes.

// restoreTimeout is how long a restore waits for rebuilders to upload a file, counted from
// the arrival of the previous file. It keeps an absent rebuilder from delaying the report
// of which files are missing.
const restoreTimeout = 30 * time.Second

// adviseRepair adds to err, which is about a damaged index, the command that restores the
// index.
func (run *publishRun) adviseRepair(err error) error {
	return failure.Advise(err, "restore the index from the server: %s", restoreCommand(run.Client, run.request))
}

// separateCopies returns p with the directories in p.Add moved to p.copies, where a restore
// searches them for missing package files.
func (p Publication) separateCopies() Publication {
	paths := p.Add
	p.Add = nil
	for _, name := range paths {
		info, err := os.Stat(name)
		if err == nil && info.IsDir() {
			p.copies = append(p.copies, name)
		} else {
			p.Add = append(p.Add, name)
		}
	}
	return p
}

// findRestorePoint takes the place of [base.check] in a restore. It calls
// fetchRestorePoint, and fails if it has downloaded a different index than the one that
// [reviewRestores] examined.
func (b *base) findRestorePoint(ctx context.Context) error {
	if err := b.fetchRestorePoint(ctx); err != nil {
		return err
	}
	if b.last != nil && b.last.Request != b.request.reviewed {
		return failure.Advise(b.stalef("another run has updated %v during this restore", b.indexName), "repeat this command")
	}
	return nil
}

// fetchRestorePoint records the request digest of the last signed index in b.accepted.
// Unless the directory is known to have that index, it also downloads the index into
// b.last, and verifies it.
func (b *base) fetchRestorePoint(ctx context.Context) error {
	last, err := signindex.LastStatus(ctx, b.publishRun.Client, b.indexName)
	if err != nil {
		return err
	}
	hasIndex := osfile.Exists(b.path)
	if last == nil && !hasIndex {
		return failure.Advise(failure.Usagef("%v was never signed, so there is nothing to restore", b.indexName), "to start the repository, leave out --restore")
	}
	if last == nil {
		// No index was ever signed, so the run continues the directory's index.
		b.accepted = &bus.IndexBase{}
		return nil
	}
	b.accepted = &bus.IndexBase{Request: last.Request}
	if hasIndex {
		err := b.checkHasLast(ctx, last)
		if err == nil {
			return nil
		}
		// Any failure leads to the download. isWrongPlace, which means that the directory
		// holds another repository, only affects the advice.
		b.isWrongPlace = errors.Is(err, ErrWrongPlace)
	}
	if err := b.downloadLast(ctx, last); err != nil {
		return err
	}
	decision, err := signindex.VerifySigned(ctx, b.publishRun.Client, b.last)
	if err != nil {
		return b.adviseUnrestorable(err, withoutRestoreAdvice)
	}
	return b.checkNotNewerThan(decision)
}

// withoutRestoreAdvice is the advice for a user whose last signed index cannot be restored.
const withoutRestoreAdvice = "publish from a current copy of the repository, such as the web server's copy, or publish all your packages into an empty directory"

// adviseUnrestorable adds advice to err, the reason why the last signed index cannot be
// restored. It uses adviceIfNoIndex if the directory has no index of its own.
func (b *base) adviseUnrestorable(err error, adviceIfNoIndex string) error {
	if !osfile.Exists(b.path) {
		return failure.Advise(err, "%s", adviceIfNoIndex)
	}
	if b.isWrongPlace {
		return adviseRightPlace(err, b.request.Remote)
	}
	return failure.Advise(err, "to ignore the last signed index, and continue the index in %s, pass --supersede in place of --restore", b.request.place())
}

// checkNotNewerThan returns an error if the evidence beside the directory's index has a
// later time than decision. It keeps a coordinator from passing off an old index as the
// last signed index.
func (b *base) checkNotNewerThan(decision attest.IndexDecision) error {
	x, err := signindex.Read(b.path)
	if err != nil {
		return nil //nolint:nilerr // The directory has no index with which to compare.
	}
	_, decided, known := b.signedAs(x)
	if !known || decided <= decision.Decided {
		return nil
	}
	err = publisher.Refusedf("the index in %s was signed at %v, but the coordinator's last signed index at %v; nothing was restored", b.request.place(), decided, decision.Decided)
	if b.isWrongPlace {
		return adviseRightPlace(err, b.request.Remote)
	}
	return failure.Advise(err, "ask the coordinator's operator why it has lost the later index; to continue from this directory, pass --supersede in place of --restore")
}

// resetToLast resets the content of r's next index to that of the last signed index,
// without the withdrawn packages.
func (b *base) resetToLast(ctx context.Context, r *repodir.Repository) error {
	r.Renew() // force a new index, which also replaces damaged signatures
	if b.last != nil {
		err := r.Adopt(b.last.Content, signindex.ListOpener(ctx, b.publishRun.Client, b.last))
		if errors.Is(err, repodir.ErrOtherTool) {
			return b.adviseUnrestorable(publisher.Refusedf("the last signed %v cannot be restored: %w; it lists %s", b.indexName, err, cmp.Or(summarizePackages(b.last.Packages), "no package")),
				"restore the repository with that tool, for which reprosign fetch downloads rebuilt packages; or publish all your packages into an empty directory")
		}
		if err != nil {
			return publisher.AdviseRetry(fmt.Errorf("reading the last signed %v: %w", b.indexName, err))
		}
	}
	packages, err := r.Packages()
	if err != nil {
		return err
	}
	withdrawn, err := b.findWithdrawals(ctx, b.indexName, packages)
	if err != nil {
		return err
	}
	for _, e := range packages {
		withdrawal, isWithdrawn := withdrawn[e.SHA256]
		if !isWithdrawn {
			continue
		}
		b.Progress.Warnf("%s %s is not restored, because %s has withdrawn it: %s", e.Name, e.Version, withdrawal.By, withdrawal.Reason)
		if err := r.Remove(r.Path(e.File)); err != nil {
			return err
		}
	}
	return nil
}

// restoreFiles puts back each package file of the next index that is missing or damaged in
// the directory. It fails if a file is neither in the user's copies nor on the server,
// after it has tried all files.
func (run *publishRun) restoreFiles(ctx context.Context) error {
	defer run.Progress.Idle()
	packages, err := run.repo.Packages()
	if err != nil {
		return err
	}
	copies, err := filesBySize(run.request.copies)
	if err != nil {
		return err
	}
	var missing []string
	restored := 0
	lastArrival := time.Now()
	for i, e := range packages {
		if err := ctx.Err(); err != nil {
			return err
		}
		run.Progress.Count("restoring packages", i, len(packages))
		if run.repo.Has(e) {
			continue
		}
		err := run.restoreFile(ctx, e, copies[e.Size], lastArrival.Add(restoreTimeout))
		switch {
		case errors.Is(err, download.ErrNoCopy):
			run.Progress.Warnf("%s %s is missing: %v (%s, SHA-256 %v)", e.Name, e.Version, err, e.File, e.SHA256)
			missing = append(missing, path.Base(e.File))
		case err != nil:
			return fmt.Errorf("restoring %s: %w", e.File, err)
		default:
			restored++
			lastArrival = time.Now()
		}
	}
	if restored > 0 {
		run.Progress.Notef("restored %s in %s", words.Count(restored, "package file"), run.request.place())
	}
	if len(missing) > 0 {
		return run.missingFilesError(missing)
	}
	return nil
}

// restoreFile copies the file of e from the first of candidates that has its digest, or
// else downloads it from the server. It returns [download.ErrNoCopy] if the server cannot deliver
// the file by deadline.
func (run *publishRun) restoreFile(ctx context.Context, e repoindex.Entry, candidates []string, deadline time.Time) error {
	for _, candidate := range candidates {
		same, err := signindex.FileMatches(candidate, bus.RepositoryFile{SHA256: repodir.ServedSHA256(e), Size: e.Size})
		if err != nil {
			return err
		}
		if same {
			return run.repo.PutBack(e, candidate)
		}
	}
	return run.repo.WithScratch(func(dir string) error {
		downloaded, err := download.Package(ctx, run.Client, deadline, run.target, e.SHA256, dir)
		if err != nil {
			return err
		}
		// An rpm is stored as it was built, so its signature must be embedded again.
		if run.format.SignerReadsPackages {
			downloaded, err = run.signAsListed(ctx, e, downloaded)
		}
		if err != nil {
			return err
		}
		return run.repo.PutBack(e, downloaded)
	})
}

// filesBySize returns the paths of the regular files below dirs, grouped by size.
func filesBySize(dirs []string) (map[int64][]string, error) {
	files := map[int64][]string{}
	for _, dir := range dirs {
		// The trailing separator makes WalkDir enter dir even if it is a symlink.
		err := filepath.WalkDir(dir+string(filepath.Separator), func(file string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := os.Stat(file) // Follow symlinks, which a mirror may use for its packages.
			if err == nil && info.Mode().IsRegular() {
				files[info.Size()] = append(files[info.Size()], file)
			}
			return osfile.IgnoreMissing(err)
		})
		if err != nil {
			return nil, fmt.Errorf("looking for packages in %s: %w", dir, err)
		}
	}
	return files, nil
}

// missingFilesError returns the refusal for a restore that could not get the files in
// missing. It advises two commands: one that takes the files from a copy, and one that
// leaves them out.
func (run *publishRun) missingFilesError(missing []string) error {
	p := run.request
	without := p
	without.Remove = slices.Concat(p.Remove, missing)
	withCopy := p
	withCopy.copies = slices.Concat(p.copies, []string{"COPY"})
	var confirmed []string // The advised commands show the same index again.
	if p.AcceptsLosses {
		confirmed = []string{"--yes"}
	}
	err := publisher.Refusedf("the server does not have %s of the repository, so nothing was signed: %s", words.Count(len(missing), "file"), signindex.AbbreviateList(missing))
	// The advice that is added last is printed first.
	err = failure.Advise(err, "or leave these packages out, so that clients cannot install them any more: %s", publishCommand(run.Client, without, confirmed...))
	return failure.Advise(err, "if you have the files, for example in the web server's copy, name them or their directory in place of COPY: %s", publishCommand(run.Client, withCopy, confirmed...))
}
