// Package download gets the dependencies that a source tree fixes by digest, and keeps them for
// later builds. Neither the servers nor the kept files are trusted.
package download

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Parallel is how many files a build downloads at once.
const Parallel = 8

var (
	// ErrFailed means that no server gave the expected file.
	ErrFailed = errors.New("download failed")
	// ErrNoFile is how proxies and servers under maintenance answer. It tells nothing about a digest.
	ErrNoFile = errors.New("the server sent a web page or nothing in place of the file")
)

// File is a file to download.
type File struct {
	// Name is for messages.
	Name string
	// Key identifies the file in the cache. It has the digest, and the origin too: a source that names
	// a wrong one must fail whatever was built before it.
	Key string
	// Locate returns the URLs to try. It is not called for a file that the cache has.
	Locate func(context.Context) ([]string, error)
	// Limit is the largest size in bytes.
	Limit int64
	// Verify fails with [fetch.ErrMismatch] unless the content has the digest.
	Verify func(*os.File) error
}

// Store downloads through a cache. Several goroutines and processes may use one directory.
type Store struct {
	// Dir is the cache, which is created if necessary. Empty keeps nothing.
	Dir    string
	Client fetch.Client
}

// Save writes a verified file to path, from the cache or else from a server. After an error, path
// may have any content. Errors that do not wrap [ErrFailed] are this machine's.
func (s Store) Save(ctx context.Context, f File, path string) (saved buildenv.File, err error) {
	if ctx.Err() != nil {
		return saved, context.Cause(ctx)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return saved, err
	}
	if kept, err := cache(s.Dir).open(f.Key); err == nil {
		defer kept.Close()
		if saved, err := f.write(path, kept); err == nil { // a damaged file is downloaded again
			return saved, nil
		}
	}
	urls, err := f.Locate(ctx)
	if err == nil {
		err = s.Client.Get(ctx, urls, f.Limit, func(_ string, body io.Reader) (err error) {
			saved, err = f.write(path, body)
			return err
		})
	}
	if err != nil {
		return saved, fmt.Errorf("%w: %s: %w", ErrFailed, f.Name, err)
	}
	written, err := os.Open(path)
	if err != nil {
		return saved, err
	}
	defer written.Close()
	return saved, cache(s.Dir).put(f.Key, written)
}

// write does not wait for the disk, since the file lasts for one build.
func (f File) write(path string, content io.Reader) (written buildenv.File, err error) {
	file, err := os.Create(path)
	if err != nil {
		return written, err
	}
	defer func() {
		if closeErr := file.Close(); err == nil {
			err = closeErr
		}
	}()
	if written.SHA256, written.Size, err = osfile.ReadDigest(io.TeeReader(content, file)); err != nil {
		return written, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return written, err
	}
	err = f.Verify(file)
	if errors.Is(err, fetch.ErrMismatch) && (written.Size == 0 || isWebPage(file)) {
		return written, ErrNoFile
	}
	return written, err
}

func isWebPage(file *os.File) bool {
	var start [512]byte
	n, _ := file.ReadAt(start[:], 0) // it may be shorter
	return strings.HasPrefix(http.DetectContentType(start[:n]), "text/html")
}

// Remember returns the answer to a question that always has the same one. It calls ask unless the
// cache has that answer undamaged.
func (s Store) Remember(question string, ask func() (string, error)) (string, error) {
	if kept, err := cache(s.Dir).open(question); err == nil {
		defer kept.Close()
		data, err := io.ReadAll(kept)
		if _, answer, _ := strings.Cut(string(data), "\n"); err == nil && string(data) == withDigest(answer) {
			return answer, nil
		}
	}
	answer, err := ask()
	if err != nil {
		return "", err
	}
	return answer, cache(s.Dir).put(question, strings.NewReader(withDigest(answer)))
}

func withDigest(text string) string { return attest.SHA256([]byte(text)).String() + "\n" + text }

// Close closes idle connections, and reduces the cache to its limit.
func (s Store) Close() error {
	s.Client.Close()
	return cache(s.Dir).trim(cacheBytes)
}
