// Package fetch downloads files from mirrors.
//
// Call [Client.Save] for a file whose digest is known, and [Client.Get] for any other. A
// [Prober] only checks that a file is available.
//
// Mirrors are not trusted. If a mirror fails, stalls, or sends too many or the wrong bytes,
// the next one is tried. Callers can test their handling of such faults with package
// fetchtest.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Limits of a download.
const (
	Timeout        = 30 * time.Minute // for one attempt at one URL
	connectTimeout = 30 * time.Second // unless the caller has its own client
	stallTimeout   = 2 * time.Minute  // without a byte from the server
	maxAttempts    = 3                // for each URL
	maxRetryAfter  = time.Minute      // upper limit for a server's Retry-After
	maxRedirects   = 10
)

var (
	// ErrNotFound means that a mirror does not have the file.
	ErrNotFound = errors.New("not found")
	// ErrMismatch means that a file is larger than allowed, or has the wrong size or digest.
	ErrMismatch = errors.New("wrong file")

	errNoURL = errors.New("no URL to download from")
)

// Client downloads files. The zero value downloads over http and https. It is safe for
// concurrent use.
type Client struct {
	// HTTP makes the requests. If it is nil, a shared client is used, which honors the
	// proxy variables of the environment.
	HTTP *http.Client
	// OpenFile opens the path of a file URL. If it is nil, file URLs are refused. Redirects
	// to file URLs are always refused.
	OpenFile func(path string) (*os.File, error)
	// Progress is called after each MiB that [Client.Save] receives, with sizes in bytes. It may be nil.
	Progress func(url string, done, size int64)
	// Waiting is called with the reason before each pause between attempts. It may be nil.
	Waiting func(reason string)
}

// Close closes idle connections. The client remains usable.
func (c Client) Close() { c.http().CloseIdleConnections() }

// Get calls use with the body of each URL in turn, until use returns nil. So use may be
// called several times, and must discard everything from a body for which it returns an
// error. Reading more than limit bytes fails with [ErrMismatch].
//
// If no URL works, Get pauses and retries those with a temporary fault: network errors,
// stalls, and the statuses 408, 429 and 5xx. It tries each URL at most three times.
//
// If ctx ends, Get returns its cause. Otherwise the error wraps the last error of every
// URL; see [All].
func (c Client) Get(ctx context.Context, urls []string, limit int64, use func(url string, body io.Reader) error) error {
	if len(urls) == 0 {
		return errNoURL
	}
	pauses := retry.Pauses{First: time.Second, Longest: 10 * time.Second}
	errs := make([]error, len(urls))
	// Each iteration is one round over urls. The first round tries all of them, and later
	// rounds only those whose last error, in errs, is temporary.
	for attempt := 1; ; attempt++ {
		var pause time.Duration    // the longest Retry-After of this round
		busy := map[string]error{} // hosts that sent Retry-After get no further request in this round
		for i, from := range urls {
			if attempt > 1 && !isTemporary(errs[i]) {
				continue
			}
			err := busy[hostOf(from)]
			if err == nil {
				err = c.attempt(ctx, from, limit, use)
			}
			if err == nil {
				return nil
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if t, ok := errors.AsType[*temporaryError](err); ok && t.retryAfter > 0 {
				pause = max(pause, t.retryAfter)
				busy[hostOf(from)] = err
			}
			errs[i] = fmt.Errorf("%s: %w", Redacted(from), err)
		}
		next := slices.IndexFunc(errs, isTemporary)
		if attempt == maxAttempts || next < 0 {
			return &downloadError{errs}
		}
		if c.Waiting != nil {
			c.Waiting(fmt.Sprintf("a download from %s failed, retrying: %v", hostOf(urls[next]), errors.Unwrap(errs[next])))
		}
		if retry.Sleep(ctx, max(pause, pauses.Next())) != nil {
			return context.Cause(ctx)
		}
	}
}

// Save downloads a file from urls to path, with [Client.Get] and [Store]. It writes path
// only if the download has the size and digest of want.
func (c Client) Save(ctx context.Context, urls []string, want buildenv.File, path string) error {
	return c.Get(ctx, urls, want.Size, func(from string, body io.Reader) error {
		if c.Progress != nil {
			body = io.TeeReader(body, &progressWriter{report: func(done int64) { c.Progress(Redacted(from), done, want.Size) }})
		}
		return Store(path, Verified(body, want))
	})
}

// progressWriter counts the bytes that are written to it, and reports them after each MiB.
type progressWriter struct {
	done   int64
	report func(done int64)
}

// Write implements [io.Writer].
func (m *progressWriter) Write(p []byte) (int, error) {
	before := m.done
	m.done += int64(len(p))
	if m.done>>20 != before>>20 {
		m.report(m.done)
	}
	return len(p), nil
}

// URLs returns the URL of path on each mirror. path must not be escaped, and the mirrors
// must not end in a slash.
func URLs(mirrors []string, path string) []string {
	escaped := (&url.URL{Path: path}).EscapedPath()
	urls := make([]string, len(mirrors))
	for i, mirror := range mirrors {
		urls[i] = mirror + "/" + escaped
	}
	return urls
}

// Redacted returns a URL for messages: without user, password and query, which may hold secrets.
func Redacted(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil || u.Opaque != "" {
		return "(invalid URL)"
	}
	u.User = nil
	u.RawQuery = ""
	return u.String()
}

func hostOf(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return u.Host
}

// downloadError holds the error of each URL of a download.
type downloadError struct{ errs []error }

func (f *downloadError) Error() string   { return errors.Join(f.errs...).Error() }
func (f *downloadError) Unwrap() []error { return f.errs }

// All reports whether every URL of a download failed with target. In contrast, [errors.Is]
// reports whether any URL did. The difference matters because a file that one mirror lacks
// may exist on another mirror that is unavailable.
func All(err, target error) bool {
	f, ok := errors.AsType[*downloadError](err)
	return ok && !slices.ContainsFunc(f.errs, func(err error) bool { return !errors.Is(err, target) })
}

// Temporary reports whether err is a fault of the network or of a server, after which a
// retry may succeed.
func Temporary(err error) bool {
	_, ok := errors.AsType[*temporaryError](err)
	return ok
}

// temporaryError is a fault of the network or of a server, after which a retry may succeed.
type temporaryError struct {
	error

	retryAfter time.Duration // the pause that the server asks for; at most maxRetryAfter
}

func (t *temporaryError) Unwrap() error { return t.error }

func isTemporary(err error) bool {
	_, ok := errors.AsType[*temporaryError](err)
	return ok
}
