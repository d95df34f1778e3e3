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

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/download"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// restoreTimeout is how long a restore waits for rebuilders to upload a file, counted from
// the arrival of the previous file. It keeps an absent rebuilder from delaying the report
// of which files are missing.
const restoreTimeout = 30 * time.Second

// adoptUnserved resets the next index to the last signed index.
func (d *draft) adoptUnserved(ctx context.Context) error {
	err := d.repo.Adopt(d.Unserved.Content, signindex.ListOpener(ctx, d.client, d.signed))
	if errors.Is(err, repodir.ErrOtherTool) {
		return d.adviseUnrestorable(publisher.Refusedf("the last signed %v cannot be restored: %w; it lists %s", d.Name(), err, cmp.Or(summarizePackages(d.Unserved.Packages), "no package")),
			"restore the repository with that tool, for which reprosign fetch downloads rebuilt packages; or publish all your packages into an empty directory")
	}
	if err == nil {
		return nil
	}
	// The coordinators keep the lists only until a later index is signed.
	if overtaken := d.checkFollowsLast(ctx); errors.Is(overtaken, remote.ErrChanged) {
		return overtaken
	}
	return publisher.AdviseRetry(fmt.Errorf("reading the last signed %v: %w", d.Name(), err))
}

// restoreFiles puts back each package file of the next index that is missing or damaged in
// the directory. It fails if a file is neither in the user's copies nor on the server,
// after it has tried all files.
func (d *draft) restoreFiles(ctx context.Context) error {
	defer d.client.Progress.Idle()
	packages, err := d.repo.Packages()
	if err != nil {
		return err
	}
	copies, err := filesBySize(d.copies)
	if err != nil {
		return err
	}
	signatures := &headerSignatures{x: d.IndexState}
	var missing []string
	restored := 0
	lastArrival := time.Now()
	for i, e := range packages {
		if err := ctx.Err(); err != nil {
			return err
		}
		d.client.Progress.Count("restoring packages", i, len(packages))
		if d.repo.Has(e) {
			continue
		}
		err := d.restoreFile(ctx, signatures, e, copies[e.Size], lastArrival.Add(restoreTimeout))
		switch {
		case errors.Is(err, download.ErrNoCopy):
			d.client.Progress.Warnf("%s %s is missing: %v (%s, SHA-256 %v)", e.Name, e.Version, err, e.File, e.SHA256)
			missing = append(missing, path.Base(e.File))
		case err != nil:
			return fmt.Errorf("restoring %s: %w", e.File, err)
		default:
			restored++
			lastArrival = time.Now()
		}
	}
	if restored > 0 {
		d.client.Progress.Notef("restored %s in %v", words.Count(restored, "package file"), d.place)
	}
	if len(missing) > 0 {
		return d.missingFilesError(missing)
	}
	return nil
}

// restoreFile copies the file of e from the first of candidates that has its digest, or
// else downloads it from the server. It returns [download.ErrNoCopy] if the server cannot deliver
// the file by deadline.
func (d *draft) restoreFile(ctx context.Context, signatures *headerSignatures, e repoindex.Entry, candidates []string, deadline time.Time) error {
	for _, candidate := range candidates {
		same, err := signindex.FileMatches(candidate, bus.RepositoryFile{SHA256: repodir.ServedSHA256(e), Size: e.Size})
		if err != nil {
			return err
		}
		if same {
			return d.repo.PutBack(e, candidate)
		}
	}
	return d.repo.WithScratch(func(dir string) error {
		downloaded, err := download.Package(ctx, d.client, deadline, d.Target, e.SHA256, dir)
		if err != nil {
			return err
		}
		// An rpm is stored as it was built, so its signature must be embedded again.
		if d.Format.SignerReadsPackages {
			downloaded, err = signatures.signAsListed(ctx, e, downloaded)
		}
		if err != nil {
			return err
		}
		return d.repo.PutBack(e, downloaded)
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
func (d *draft) missingFilesError(missing []string) error {
	without := d.Edit
	without.change.Remove = slices.Concat(d.change.Remove, missing)
	withCopy := d.Edit
	withCopy.copies = slices.Concat(d.copies, []string{"COPY"})
	var confirmed []string // The advised commands show the same index again.
	if d.change.AcceptsLosses {
		confirmed = []string{"--yes"}
	}
	err := publisher.Refusedf("the server does not have %s of the repository, so nothing was signed: %s", words.Count(len(missing), "file"), signindex.AbbreviateList(missing))
	// The advice that is added last is printed first.
	err = failure.Advise(err, "or leave these packages out, so that clients cannot install them any more: %s", without.command(confirmed...))
	return failure.Advise(err, "if you have the files, for example in the web server's copy, name them or their directory in place of COPY: %s", withCopy.command(confirmed...))
}
