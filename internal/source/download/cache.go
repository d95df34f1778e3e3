package download

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// cacheBytes bounds what is kept between builds. A Go toolchain takes about 70 MB.
const cacheBytes = 4 << 30

// cache is a directory of files that were downloaded; the empty name keeps nothing. Builds
// get copies, so several processes may use it at once, and any file may be removed at any time.
type cache string

func (c cache) path(key string) string {
	return filepath.Join(string(c), attest.SHA256([]byte(key)).String())
}

// open returns a file, which then counts as recently used.
func (c cache) open(key string) (*os.File, error) {
	if c == "" {
		return nil, fs.ErrNotExist
	}
	if err := os.Chtimes(c.path(key), time.Time{}, time.Now()); err != nil {
		return nil, err
	}
	return os.Open(c.path(key))
}

func (c cache) put(key string, content io.Reader) error {
	if c == "" {
		return nil
	}
	if err := os.MkdirAll(string(c), 0o700); err != nil {
		return err
	}
	return fetch.Store(c.path(key), content)
}

// trim removes the files that were not used for the longest time, until at most limit bytes remain.
func (c cache) trim(limit int64) error {
	entries, err := os.ReadDir(string(c))
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // else another process has removed it
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	const block = 4096 // what a small file takes on a disk
	for _, f := range files {
		limit -= max(f.Size(), block)
		if limit >= 0 {
			continue
		}
		if err := os.Remove(filepath.Join(string(c), f.Name())); osfile.IgnoreMissing(err) != nil {
			return err
		}
	}
	return nil
}
