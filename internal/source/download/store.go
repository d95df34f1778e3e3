// Package download downloads the dependencies that a source tree pins by digest, and caches
// them for later builds. Neither the servers nor the cached files are trusted.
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
	"time"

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
	// ErrNoFile means that the response was empty or a web page, as from a proxy or a
	// server under maintenance. Unlike a mismatch, it does not suggest that the digest is
	// wrong.
	ErrNoFile = errors.New("the server sent a web page or nothing in place of the file")
)

// File is a file to download.
type File struct {
	// Name is for messages.
	Name string
	// Key identifies the file in the cache. It must contain both the digest and the origin,
	// such as a URL or a module path, so that a source with a wrong origin fails even if an
	// earlier build has cached that digest.
	Key string
	// Locate returns the URLs to try. It is not called if the cache has an intact copy.
	Locate func(context.Context) ([]string, error)
	// Limit is the largest size in bytes.
	Limit int64
	// Verify fails with [fetch.ErrMismatch] unless the content has the digest.
	Verify func(*os.File) error
}

// Store downloads through a cache. Several goroutines and processes may use one directory.
type Store struct {
	// Dir is the cache directory, which is created if necessary. Empty disables caching.
	Dir    string
	Client fetch.Client
}

// Save writes the verified content of f to path, from the cache or else from a server, and
// returns its SHA-256 and size. After an error, path may have any content. An error that
// does not wrap [ErrFailed] is a local failure or a cancellation.
func (s Store) Save(ctx context.Context, f File, path string) (saved buildenv.File, err error) {
	if ctx.Err() != nil {
		return saved, context.Cause(ctx)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return saved, err
	}
	if kept, err := cache(s.Dir).open(f.Key); err == nil {
		defer kept.Close()
		if saved, err := f.write(path, kept); err == nil { // a damaged copy is downloaded again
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

// write copies content to path and verifies it. It does not sync the file, which is needed
// for only one build.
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
	n, _ := file.ReadAt(start[:], 0) // a short read is expected for a small file
	return strings.HasPrefix(http.DetectContentType(start[:n]), "text/html")
}

// Remember returns the text cached under key. If it is missing or damaged, Remember calls
// compute, and caches the result if compute succeeds. The result for a key must never
// change.
func (s Store) Remember(key string, compute func() (string, error)) (string, error) {
	if answer, ok := s.Recall(key); ok {
		return answer, nil
	}
	answer, err := compute()
	if err != nil {
		return "", err
	}
	return answer, s.Record(key, answer)
}

// Record stores text under key, with a checksum that detects accidental damage.
func (s Store) Record(key, text string) error {
	return cache(s.Dir).put(key, strings.NewReader(withDigest(text)))
}

// Recall returns the text that [Store.Record] stored under key, unless it is evicted or damaged.
func (s Store) Recall(key string) (text string, ok bool) {
	kept, err := cache(s.Dir).open(key)
	if err != nil {
		return "", false
	}
	defer kept.Close()
	data, err := io.ReadAll(kept)
	_, text, _ = strings.Cut(string(data), "\n")
	return text, err == nil && string(data) == withDigest(text)
}

// withDigest returns the stored form of text: a line with its SHA-256, and then text.
func withDigest(text string) string { return attest.SHA256([]byte(text)).String() + "\n" + text }

// PutDir moves the directory dir into the cache, and reduces the cache to its limit. It
// fails and leaves dir in place if the cache already has files for key, or is on another
// mount. It does nothing if caching is disabled.
func (s Store) PutDir(key, dir string) error {
	if s.Dir == "" {
		return nil
	}
	if err := os.Chtimes(dir, time.Time{}, time.Now()); err != nil {
		return err
	}
	if err := os.Rename(dir, cache(s.Dir).path(key)); err != nil {
		return err
	}
	return cache(s.Dir).trim(cacheBytes)
}

// TakeDir moves the directory that [Store.PutDir] stored under key to the new path dir, and reports
// whether it did. Of several concurrent callers, only one gets the directory. Its content may be
// damaged or incomplete, so the caller must verify it.
func (s Store) TakeDir(key, dir string) bool {
	return s.Dir != "" && os.Rename(cache(s.Dir).path(key), dir) == nil
}

// Close closes idle connections, and reduces the cache to its limit.
func (s Store) Close() error {
	s.Client.Close()
	return cache(s.Dir).trim(cacheBytes)
}
