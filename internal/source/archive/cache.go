package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// keepFiles is how long the cache keeps a file after its last use.
const keepFiles = 30 * 24 * time.Hour

// cache keeps downloads by digest. Several processes may share it.
type cache struct {
	dir    string
	client fetch.Client
}

func openCache(c Config) (*cache, error) {
	if err := os.MkdirAll(c.Cache, 0o700); err != nil {
		return nil, fmt.Errorf("creating the cache: %w", err)
	}
	return &cache{dir: c.Cache, client: c.client()}, forget(c.Cache, isDownload)
}

// isDownload tells downloads, complete or not, from the files that others keep in the same
// directory, as reprosign import does its state.
func isDownload(f fs.DirEntry) bool {
	_, err := attest.ParseDigest(f.Name())
	unfinished := durable.IsPartial(f.Name()) || strings.HasPrefix(f.Name(), ".new-") // the name in earlier versions
	return f.Type().IsRegular() && (err == nil || unfinished)
}

// forget removes those of the cache's own entries from a directory that have not changed for long.
func forget(dir string, own func(fs.DirEntry) bool) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cleaning the cache: %w", err)
	}
	for _, f := range files {
		info, err := f.Info()
		if err == nil && own(f) && time.Since(info.ModTime()) > keepFiles {
			_ = os.RemoveAll(filepath.Join(dir, f.Name())) // another process may be quicker
		}
	}
	return nil
}

// get returns the path of a file, after downloading it unless the cache has it.
func (c *cache) get(ctx context.Context, want buildenv.File, urls []string) (string, error) {
	path := filepath.Join(c.dir, want.SHA256.String())
	if found, err := describe(path); err == nil && found == want {
		now := time.Now()
		return path, os.Chtimes(path, now, now)
	}
	return path, c.client.Save(ctx, urls, want, path)
}

// storeData stores data in a directory, under its digest.
func storeData(dir string, data []byte) (File, error) {
	digest := attest.SHA256(data)
	f := File{buildenv.File{SHA256: digest, Size: int64(len(data))}, filepath.Join(dir, digest.String())}
	return f, store(f.Path, bytes.NewReader(data))
}

// store writes a file whole or not at all, and creates its directory.
func store(path string, r io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return fetch.Store(path, r)
}

// describe returns the size and digest of a file.
func describe(path string) (buildenv.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return buildenv.File{}, err
	}
	defer f.Close()
	h := sha256.New()
	size, err := io.Copy(h, f)
	return buildenv.File{SHA256: attest.Digest(h.Sum(nil)), Size: size}, err
}
