package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/httpclient"
)

var (
	// errTimeout is not temporary, or a slow mirror could hold a download three times as long.
	errTimeout  = fmt.Errorf("timeout: the download took more than %v", Timeout)
	errStalled  = &temporaryError{error: fmt.Errorf("timeout: no data for %v", stallTimeout)}
	errRedirect = errors.New("redirect refused")
)

// defaultHTTP needs no timeout for requests, since each attempt has its own.
var defaultHTTP = httpclient.New(httpclient.Options{Proxy: true, Redirects: true, Upgrade: true, DialTimeout: connectTimeout, IdleTimeout: time.Minute})

// attempt downloads one URL once.
func (c Client) attempt(ctx context.Context, from string, limit int64, use func(string, io.Reader) error) error {
	ctx, stop := context.WithTimeoutCause(ctx, Timeout, errTimeout)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	stream, err := c.open(ctx, from)
	stall.Stop()
	if err != nil {
		// An error that wraps the cause may also say which host has stalled.
		if ctx.Err() != nil && !errors.Is(err, context.Cause(ctx)) {
			return context.Cause(ctx)
		}
		return err
	}
	defer stream.Close()
	b := &body{stream: stream, limit: limit, stall: stall}
	err = use(from, b)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case b.err != nil:
		// A parser may report a broken connection as a malformed file.
		return b.err
	}
	return err
}

// body is a download in progress.
type body struct {
	stream      io.Reader
	done, limit int64
	stall       *time.Timer // runs only during a Read, so that a slow reader is no stall
	err         error       // that ended the download early
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	b.stall.Reset(stallTimeout)
	n, err := b.stream.Read(p)
	b.stall.Stop()
	b.done += int64(n)
	switch {
	case b.done > b.limit:
		n -= int(b.done - b.limit)
		b.err = fmt.Errorf("%w: more than %d bytes", ErrMismatch, b.limit)
	case err != nil && !errors.Is(err, io.EOF):
		b.err = &temporaryError{error: err}
	}
	if b.err != nil {
		return n, b.err
	}
	return n, err
}

func (c Client) open(ctx context.Context, from string) (io.ReadCloser, error) {
	u, err := url.Parse(from)
	switch {
	case err != nil:
		return nil, errors.New("invalid URL") // err would show its credentials
	case isWeb(u):
		response, err := c.openWeb(ctx, http.MethodGet, u)
		if err != nil {
			return nil, err
		}
		return response.Body, nil
	case u.Scheme != "file" || c.OpenFile == nil:
		return nil, fmt.Errorf("URLs with the scheme %q are not allowed here", u.Scheme)
	}
	file, err := c.OpenFile(u.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	return file, nil
}

func isWeb(u *url.URL) bool { return u.Scheme == "https" || u.Scheme == "http" }

// openWeb sends a plus in the path as %2B, as apt does: Amazon S3 and others take it for a
// space. To a few servers only the plus itself is part of a route, so they are asked again.
func (c Client) openWeb(ctx context.Context, method string, u *url.URL) (*http.Response, error) {
	escaped := *u
	escaped.RawPath = strings.ReplaceAll(u.EscapedPath(), "+", "%2B")
	response, err := c.request(ctx, method, &escaped)
	if err != nil && !isTemporary(err) && escaped.RawPath != u.EscapedPath() {
		// After a temporary fault nobody knows yet whether the file is missing.
		if response, retryErr := c.request(ctx, method, u); retryErr == nil || isTemporary(retryErr) {
			return response, retryErr
		}
	}
	return response, err
}

func (c Client) request(ctx context.Context, method string, u *url.URL) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, u.String(), http.NoBody)
	if err != nil {
		return nil, httpclient.WithoutURL(err)
	}
	// Transparent decompression would give other bytes than the mirror stores.
	request.Header.Set("Accept-Encoding", "identity")
	client := c.http()
	lastHost := u.Host
	checkRedirect := client.CheckRedirect
	client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		lastHost = next.URL.Host
		return checkRedirect(next, via)
	}
	response, err := client.Do(request)
	if errors.Is(err, errRedirect) {
		return nil, httpclient.WithoutURL(err)
	}
	if err != nil {
		return nil, &temporaryError{error: withLastHost(httpclient.WithoutURL(err), u.Host, lastHost)}
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	_ = response.Body.Close()
	return nil, withLastHost(statusError(response), u.Host, lastHost)
}

// withLastHost names the host that has failed, if redirects have led away from the first host. A server
// has chosen that name, so the error quotes it, and cuts it at the length of a name in the DNS.
func withLastHost(err error, first, last string) error {
	if last == first {
		return err
	}
	return fmt.Errorf("redirected to %.253q: %w", last, err)
}

// http returns a copy of the configured client, with this package's rules for redirects before its own.
func (c Client) http() *http.Client {
	client := *cmp.Or(c.HTTP, defaultHTTP)
	own := client.CheckRedirect
	client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		next.Header.Del("Referer") // it would show the query to another host
		switch {
		case !isWeb(next.URL):
			return fmt.Errorf("%w: it leads to a URL with the scheme %q", errRedirect, next.URL.Scheme)
		case len(via) > maxRedirects:
			return fmt.Errorf("%w: more than %d redirects", errRedirect, maxRedirects)
		case own != nil:
			return own(next, via)
		}
		return nil
	}
	return &client
}

// statusError describes a response that is not the file.
func statusError(response *http.Response) error {
	code := response.StatusCode
	if code == http.StatusRequestTimeout || code == http.StatusTooManyRequests || code >= http.StatusInternalServerError {
		return &temporaryError{httpStatus(code), min(httpclient.RetryAfter(response), maxRetryAfter)}
	}
	return httpStatus(code)
}

// httpStatus is the status of a response that is not the file.
type httpStatus int

// Error quotes no text of the server.
func (s httpStatus) Error() string {
	if s.Is(ErrNotFound) {
		return fmt.Sprintf("%v (HTTP status %d)", ErrNotFound, int(s))
	}
	return fmt.Sprintf("HTTP status %d %s", int(s), http.StatusText(int(s)))
}

// Is implements [errors.Is].
func (s httpStatus) Is(target error) bool {
	return target == ErrNotFound && (s == http.StatusNotFound || s == http.StatusGone)
}
