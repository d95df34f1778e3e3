package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// downloadPatience is how long a rollback waits for a rebuilder to begin the upload of an old file.
const downloadPatience = time.Minute

// readStoredCopies finds the files with some names, or of some packages, in the repository.
func (r *rollback) readStoredCopies(names ...string) error {
	if r.Dir == "" {
		return nil
	}
	stored, err := r.index.Stored(r.Dir, names)
	for _, p := range stored {
		if _, known := r.copies[p.SHA256]; !known {
			r.copies[p.SHA256] = p
		}
	}
	return err
}

// fetchReturning gets a copy of each returning file, if this run is to publish them.
func (r *rollback) fetchReturning(ctx context.Context) error {
	if r.Dir == "" {
		return nil
	}
	for _, f := range r.plan.Returning {
		if _, err := r.findCopy(ctx, f.FileName, f.SHA256); err != nil {
			return err
		}
	}
	return nil
}

// findCopy returns an old package file from the repository, the working directory or the server.
func (r *rollback) findCopy(ctx context.Context, name string, sha256 attest.Digest) (repository.Package, error) {
	if err := r.readStoredCopies(name); err != nil {
		return repository.Package{}, err
	}
	if p, found := r.copies[sha256]; found {
		return p, nil
	}
	p, err := r.index.ReadPackage(filepath.Base(name))
	if err != nil || p.SHA256 != sha256 {
		p, err = r.download(ctx, name, sha256)
	}
	if err != nil {
		return repository.Package{}, err
	}
	r.copies[sha256] = p
	return p, nil
}

func (r *rollback) download(ctx context.Context, name string, sha256 attest.Digest) (repository.Package, error) {
	path, err := r.publisher.FetchPackage(ctx, time.Now().Add(downloadPatience), r.index, sha256, r.downloads)
	if errors.Is(err, publisher.ErrNoCopy) {
		err = fmt.Errorf("found no copy of %s with the SHA-256 %v, and cannot download it; nothing was changed: %w", words.Plain(name), sha256, err)
		err = failure.Advise(err, "copy it into the working directory from a mirror, a backup or a machine's package cache, and run `%s`",
			r.command(r.Dir, r.Packages...))
	}
	if err != nil {
		return repository.Package{}, err
	}
	return r.index.ReadPackage(path)
}

func fileNames(files []offer.File) []string {
	var names []string
	for _, f := range files {
		names = append(names, f.FileName)
	}
	return names
}

func digestsOf(files []offer.File) []attest.Digest {
	var digests []attest.Digest
	for _, f := range files {
		digests = append(digests, f.SHA256)
	}
	return digests
}

// offersAfter returns the files that machines get after some changes.
func offersAfter(changes []offer.Change) []offer.File {
	var files []offer.File
	for _, c := range changes {
		if c.After != nil {
			files = appendNew(files, *c.After)
		}
	}
	return files
}
