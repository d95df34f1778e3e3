package download

import (
	"crypto/rand"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

const (
	// cacheBytes is the size to which the cache is trimmed. The zip file of a Go toolchain
	// takes about 70 MB.
	cacheBytes = 4 << 30
	// dirBytes is the size that is assumed for a cached directory, to avoid walking it at
	// each build. No Go module unpacks to more, and a toolchain takes about half of it.
	dirBytes = 500 << 20
)

// cache is the path of a directory with downloaded files and unpacked directories. The
// empty path disables caching. A build gets a copy of a file, and moves a directory out of
// the cache. So several processes may use the cache at once, and any entry may be evicted
// at any time.
type cache string

func (c cache) path(key string) string {
	return filepath.Join(string(c), attest.SHA256([]byte(key)).String())
}

// open opens the file for key, and marks it as recently used.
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

// trim evicts the least recently used entries, until the rest take at most limit bytes as
// [sizeOf] counts them.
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
	for _, f := range files {
		limit -= sizeOf(f)
		if limit >= 0 {
			continue
		}
		if err := c.evict(f); osfile.IgnoreMissing(err) != nil {
			return err
		}
	}
	return nil
}

// sizeOf returns the bytes that an entry counts against the cache's limit.
func sizeOf(entry fs.FileInfo) int64 {
	if entry.IsDir() {
		return dirBytes
	}
	const block = 4096 // what a small file takes on a disk
	return max(entry.Size(), block)
}

// evict removes an entry. It renames a directory first, because RemoveAll would otherwise go on
// deleting files after a build has taken the directory and verified it.
func (c cache) evict(entry fs.FileInfo) error {
	path := filepath.Join(string(c), entry.Name())
	if !entry.IsDir() {
		return os.Remove(path)
	}
	evicted := filepath.Join(string(c), "evicted-"+rand.Text())
	if err := os.Rename(path, evicted); err != nil {
		return err
	}
	return disk.RemoveWorkDir(evicted)
}
