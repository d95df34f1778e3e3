package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// cacheMaxAge is how long the cache keeps a file after its last use.
const cacheMaxAge = 30 * 24 * time.Hour

// Prune removes the cache's own entries from a directory if they have not changed for a long time.
func Prune(dir string, isOwn func(fs.DirEntry) bool) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cleaning the cache: %w", err)
	}
	for _, f := range files {
		info, err := f.Info()
		if err == nil && isOwn(f) && time.Since(info.ModTime()) > cacheMaxAge {
			_ = os.RemoveAll(filepath.Join(dir, f.Name())) // another process may be quicker
		}
	}
	return nil
}

// StoreData stores data in a directory, under its digest.
func StoreData(dir string, data []byte) (File, error) {
	digest := attest.SHA256(data)
	f := File{buildenv.File{SHA256: digest, Size: int64(len(data))}, filepath.Join(dir, digest.String())}
	return f, Store(f.Path, bytes.NewReader(data))
}

// Store writes a file whole or not at all, and creates its directory.
func Store(path string, r io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return fetch.Store(path, r)
}

// Describe returns the size and digest of a file.
func Describe(path string) (buildenv.File, error) {
	digest, size, err := osfile.Digest(path)
	return buildenv.File{SHA256: digest, Size: size}, err
}
