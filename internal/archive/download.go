package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/retry"
)

const (
	fetchTimeout = 30 * time.Minute    // for one file from one mirror
	keepFiles    = 30 * 24 * time.Hour // after their last use
	rounds       = 3                   // how often all mirrors are tried
)

var (
	errMissing = errors.New("the server does not have it")
	// errOther says that a file is not the one that the signed index names.
	errOther = errors.New("it has another size or digest than the signed index says")
)

// downloads fetches files and keeps them by digest.
type downloads struct {
	dir      string
	client   *http.Client
	progress func(url string, done, size int64)
}

func newDownloads(dir string, progress func(string, int64, int64)) (*downloads, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the cache: %w", err)
	}
	if progress == nil {
		progress = func(string, int64, int64) {}
	}
	// The digest is that of the file as it is.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableCompression: true}
	transport.RegisterProtocol("file", http.NewFileTransport(http.Dir("/"))) //nolint:gosec // an archive of the policy may be any directory here
	d := &downloads{dir: dir, client: &http.Client{Transport: transport}, progress: progress}
	return d, forget(dir, func(f fs.DirEntry) bool { return f.Type().IsRegular() && downloaded.MatchString(f.Name()) })
}

// downloaded matches the names of downloads, complete or not. Others keep files in the same
// directory, as reprosign import does its state.
var downloaded = regexp.MustCompile(`^([0-9a-f]{64}$|\.new-)`)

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

// each calls get with each URL until one succeeds. It begins again if that may help.
func (d *downloads) each(ctx context.Context, urls []string, get func(ctx context.Context, url string) error) error {
	pauses := retry.Pauses{First: time.Second, Longest: 10 * time.Second}
	for round := 1; ; round++ {
		var errs []error
		mayHelp := false
		for _, url := range urls {
			one, cancel := context.WithTimeout(ctx, fetchTimeout)
			err := get(one, url)
			cancel()
			if err == nil {
				return nil
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			errs = append(errs, fmt.Errorf("%s: %w", url, err))
			mayHelp = mayHelp || isTemporary(err)
		}
		if !mayHelp || round == rounds {
			return errors.Join(errs...)
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// unreachable is an error of the network or of a server.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

func isTemporary(err error) bool {
	var u unreachable
	return errors.As(err, &u)
}

func (d *downloads) open(ctx context.Context, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := d.client.Do(request)
	if err != nil {
		return nil, unreachable{err}
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	err = fmt.Errorf("the server answered %s", response.Status)
	switch {
	case response.StatusCode == http.StatusNotFound || response.StatusCode == http.StatusGone:
		err = errMissing
	case response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests:
		err = unreachable{err}
	}
	return nil, errors.Join(err, response.Body.Close())
}

// read returns a file of at most limit bytes whose digest is not known.
func (d *downloads) read(ctx context.Context, url string, limit int64) ([]byte, error) {
	response, err := d.open(ctx, url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, limit+1))
	if err != nil {
		return nil, unreachable{err}
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("more than %d bytes", limit)
	}
	return data, nil
}

// fetch returns where the file lies in the cache, after getting it from one of the URLs.
func (d *downloads) fetch(ctx context.Context, want buildenv.File, urls []string) (string, error) {
	path := filepath.Join(d.dir, want.SHA256.String())
	if holds(path, want) {
		now := time.Now()
		return path, os.Chtimes(path, now, now)
	}
	return path, d.each(ctx, urls, func(ctx context.Context, url string) error { return d.save(ctx, url, want, path) })
}

// holds reports whether the file at path is the wanted one.
func holds(path string, want buildenv.File) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	h := sha256.New()
	n, err := io.Copy(h, f)
	return err == nil && n == want.Size && attest.Digest(h.Sum(nil)) == want.SHA256
}

// save downloads a file to path.
func (d *downloads) save(ctx context.Context, url string, want buildenv.File, path string) error {
	response, err := d.open(ctx, url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	h := sha256.New()
	body := &counted{r: io.TeeReader(io.LimitReader(response.Body, want.Size+1), h), tell: func(done int64) { d.progress(url, done, want.Size) }}
	return write(path, body, func() error {
		if body.err != nil {
			return unreachable{body.err}
		}
		if body.n != want.Size || attest.Digest(h.Sum(nil)) != want.SHA256 {
			return errOther
		}
		return nil
	})
}

// counted tells how much was read, after each MiB.
type counted struct {
	r    io.Reader
	n    int64
	err  error // that ended the reading, if it was not the end of the file
	tell func(int64)
}

// Read implements io.Reader.
func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if c.n += int64(n); n > 0 && c.n>>20 != (c.n-int64(n))>>20 {
		c.tell(c.n)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		c.err = err
	}
	return n, err
}

// write puts a file into place once it is whole and check, if there is one, finds it right.
// Several processes may share the cache.
func write(path string, from io.Reader, check func() error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it has its own name by then, or is of no use
	_, err = io.Copy(f, from)
	if check != nil {
		err = cmp.Or(check(), err) // which knows more about what went wrong
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
