// Package fetch downloads files from mirrors.
//
// Call [Client.Save] for a file whose digest is known, and [Client.Get] for any other. A
// [Prober] only checks that a file is there.
//
// Mirrors are not trusted. One that fails, stalls, or sends too much or the wrong bytes costs
// time, and then the next one is tried. Package fetchtest tests this for each user.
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
	maxRetryAfter  = time.Minute      // a server that asks for a longer pause gets this one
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
	// HTTP makes the requests. Nil is a shared client that uses the proxies of the environment.
	HTTP *http.Client
	// OpenFile opens the path of a file URL. If it is nil, file URLs are refused. Redirects
	// never lead to it.
	OpenFile func(path string) (*os.File, error)
	// Progress is called after each MiB that [Client.Save] receives, with sizes in bytes. It may be nil.
	Progress func(url string, done, size int64)
	// Waiting is called with the reason before each pause between attempts. It may be nil.
	Waiting func(reason string)
}

// Close closes the connections that are kept for further downloads. The client remains usable.
func (c Client) Close() { c.http().CloseIdleConnections() }

// Get calls use with the body of each URL in turn, until it returns nil. So use may be called
// several times, and must keep nothing of a body for which it returns an error. Reading more
// than limit bytes fails with [ErrMismatch].
//
// If no URL works, those with a temporary fault are retried after a pause: errors of the
// network, stalls, and the statuses 408, 429 and 5xx.
//
// If ctx ends, the error is its cause. Otherwise it wraps the last error of every URL; see [All].
func (c Client) Get(ctx context.Context, urls []string, limit int64, use func(url string, body io.Reader) error) error {
	if len(urls) == 0 {
		return errNoURL
	}
	pauses := retry.Pauses{First: time.Second, Longest: 10 * time.Second}
	errs := make([]error, len(urls))
	for attempt := 1; ; attempt++ {
		var pause time.Duration
		busy := map[string]error{} // hosts that asked for a pause get no further request before it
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

// Save downloads a file to path, as [Client.Get] and [Store] do. Only a file with the expected
// size and digest gets that name.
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

// URLs returns the URL of a file on each mirror. The path is not escaped yet, and the mirrors
// do not end in a slash.
func URLs(mirrors []string, path string) []string {
	escaped := (&url.URL{Path: path}).EscapedPath()
	urls := make([]string, len(mirrors))
	for i, mirror := range mirrors {
		urls[i] = mirror + "/" + escaped
	}
	return urls
}

// Redacted returns a URL for messages: without user, password and query, which may hold secrets.
func Redacted(from string) string {
	u, err := url.Parse(from)
	if err != nil || u.Opaque != "" {
		return "(invalid URL)"
	}
	u.User = nil
	u.RawQuery = ""
	return u.String()
}

func hostOf(from string) string {
	u, err := url.Parse(from)
	if err != nil {
		return ""
	}
	return u.Host
}

// downloadError holds the error of each URL of a download.
type downloadError struct{ errs []error }

func (f *downloadError) Error() string   { return errors.Join(f.errs...).Error() }
func (f *downloadError) Unwrap() []error { return f.errs }

// All reports whether every URL of a download failed with target. [errors.Is] reports whether
// any did: a file that one mirror lacks may still be on another that is unavailable.
func All(err, target error) bool {
	f, ok := errors.AsType[*downloadError](err)
	return ok && !slices.ContainsFunc(f.errs, func(err error) bool { return !errors.Is(err, target) })
}

// Temporary reports whether an error is a fault of the network or of a server, which may pass.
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
