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

// Prune removes the entries of dir for which isOwn returns true, if they have not been
// modified for 30 days.
func Prune(dir string, isOwn func(fs.DirEntry) bool) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cleaning the cache: %w", err)
	}
	for _, f := range files {
		info, err := f.Info()
		if err == nil && isOwn(f) && time.Since(info.ModTime()) > cacheMaxAge {
			_ = os.RemoveAll(filepath.Join(dir, f.Name())) // another process may have removed it already
		}
	}
	return nil
}

// StoreData writes data to a file in dir that is named after its SHA-256.
func StoreData(dir string, data []byte) (File, error) {
	digest := attest.SHA256(data)
	f := File{buildenv.File{SHA256: digest, Size: int64(len(data))}, filepath.Join(dir, digest.String())}
	return f, Store(f.Path, bytes.NewReader(data))
}

// Store writes the content of r to path atomically, and creates its directory if necessary.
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
