package apt

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// cache keeps downloads by digest. Several processes may share it.
type cache struct {
	dir    string
	client fetch.Client
}

func openCache(c archive.Config) (*cache, error) {
	if err := os.MkdirAll(c.Cache, 0o700); err != nil {
		return nil, fmt.Errorf("creating the cache: %w", err)
	}
	return &cache{dir: c.Cache, client: c.Client()}, archive.Prune(c.Cache, isDownload)
}

// isDownload reports whether f is a complete or partial download. Other files can share the
// directory, such as the state of reprosign import.
func isDownload(f fs.DirEntry) bool {
	_, err := attest.ParseDigest(f.Name())
	unfinished := durable.IsPartial(f.Name()) || strings.HasPrefix(f.Name(), ".new-") // earlier versions used this prefix
	return f.Type().IsRegular() && (err == nil || unfinished)
}

// get returns the path of the file want in the cache, and downloads it from urls if
// necessary. On a cache hit it updates the modification time, so that the file is not
// pruned.
func (c *cache) get(ctx context.Context, want buildenv.File, urls []string) (string, error) {
	path := filepath.Join(c.dir, want.SHA256.String())
	if found, err := archive.Describe(path); err == nil && found == want {
		now := time.Now()
		return path, os.Chtimes(path, now, now)
	}
	return path, c.client.Save(ctx, urls, want, path)
}
