package rollback

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/download"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// downloadTimeout is how long a rollback waits for a rebuilder to begin the upload of an old file.
const downloadTimeout = time.Minute

// readStoredCopies adds to x.copies the repository's files whose file name or package name
// is in names. It does nothing if the rollback has no repository.
func (x *indexRollback) readStoredCopies(names ...string) error {
	if !x.publishes() {
		return nil
	}
	stored, err := x.index.Stored(x.place().Dir, names)
	for _, p := range stored {
		if _, known := x.copies[p.SHA256]; !known {
			x.copies[p.SHA256] = p
		}
	}
	return err
}

// fetchReturning gets a copy of each returning file, an older package that the index is to
// list again. It does nothing if the rollback has no repository to publish to.
func (x *indexRollback) fetchReturning(ctx context.Context) error {
	if !x.publishes() {
		return nil
	}
	for _, f := range x.plan.Returning {
		if _, err := x.findCopy(ctx, f.FileName, f.SHA256); err != nil {
			return err
		}
	}
	return nil
}

// findCopy returns a local copy of the package file with the given name and digest. It
// tries the repository, then other directories on this machine, and finally downloads the
// file from the server.
func (x *indexRollback) findCopy(ctx context.Context, name string, sha256 attest.Digest) (repodir.Package, error) {
	if x.publishes() {
		if err := x.state.FetchNamed(ctx, name); err != nil {
			return repodir.Package{}, err
		}
	}
	if err := x.readStoredCopies(name); err != nil {
		return repodir.Package{}, err
	}
	if p, found := x.copies[sha256]; found {
		return p, nil
	}
	if p, found := x.findLocalCopy(name, sha256); found {
		x.copies[sha256] = p
		return p, nil
	}
	p, err := x.download(ctx, name, sha256)
	if err == nil {
		x.copies[sha256] = p
	}
	return p, err
}

// findLocalCopy looks for a file in the working directory, and beside the files that the
// user has passed.
func (x *indexRollback) findLocalCopy(name string, sha256 attest.Digest) (repodir.Package, bool) {
	dirs := []string{"."}
	for _, path := range x.given {
		dirs = appendNew(dirs, filepath.Dir(path))
	}
	for _, dir := range dirs {
		if p, err := x.index.ReadPackage(filepath.Join(dir, filepath.Base(name))); err == nil && p.SHA256 == sha256 {
			return p, true
		}
	}
	return repodir.Package{}, false
}

func (x *indexRollback) download(ctx context.Context, name string, sha256 attest.Digest) (repodir.Package, error) {
	path, err := download.Package(ctx, x.publisher, time.Now().Add(downloadTimeout), x.index, sha256, x.downloads)
	if errors.Is(err, download.ErrNoCopy) {
		err = fmt.Errorf("found no copy of %s with the SHA-256 %v, and cannot download it; nothing was changed: %w", words.Plain(name), sha256, err)
		err = failure.Advise(err, "copy it into the working directory from a mirror, a backup or a machine's package cache, and run `%s`",
			x.command(x.arguments()...))
	}
	if err != nil {
		return repodir.Package{}, err
	}
	return x.index.ReadPackage(path)
}

func fileNames(files []history.File) []string {
	var names []string
	for _, f := range files {
		names = append(names, f.FileName)
	}
	return names
}

func digestsOf(files []history.File) []attest.Digest {
	var digests []attest.Digest
	for _, f := range files {
		digests = append(digests, f.SHA256)
	}
	return digests
}

// offersAfter returns the files that clients get once changes are made, each once.
func offersAfter(changes []history.Change) []history.File {
	var files []history.File
	for _, c := range changes {
		if c.After != nil {
			files = appendNew(files, *c.After)
		}
	}
	return files
}
