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
	// errTimeout is not a temporaryError, so the download is not retried. Otherwise a slow
	// mirror could use up [Timeout] in each of the maxAttempts attempts.
	errTimeout  = fmt.Errorf("timeout: the download took more than %v", Timeout)
	errStalled  = &temporaryError{error: fmt.Errorf("timeout: no data for %v", stallTimeout)}
	errRedirect = errors.New("redirect refused")
)

// defaultHTTP is the client to use if Client.HTTP is nil. It needs no request timeout,
// because [Client.attempt] and [Prober] set deadlines.
var defaultHTTP = httpclient.New(httpclient.Options{Proxy: true, Redirects: true, Upgrade: true, DialTimeout: connectTimeout, IdleTimeout: time.Minute})

// attempt downloads rawURL once, and passes its body to use. Reading more than limit
// bytes fails with [ErrMismatch]. The download is canceled after [Timeout], or if the
// server sends nothing for stallTimeout.
func (c Client) attempt(ctx context.Context, rawURL string, limit int64, use func(string, io.Reader) error) error {
	ctx, stop := context.WithTimeoutCause(ctx, Timeout, errTimeout)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	stream, err := c.open(ctx, rawURL)
	stall.Stop()
	if err != nil {
		// If ctx has ended, report why. If err already wraps that cause, prefer err,
		// because it may name the host that has stalled.
		if ctx.Err() != nil && !errors.Is(err, context.Cause(ctx)) {
			return context.Cause(ctx)
		}
		return err
	}
	defer stream.Close()
	b := &body{stream: stream, limit: limit, stall: stall}
	err = use(rawURL, b)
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

// body is the reader of a download in progress. It enforces the size limit and detects
// stalls.
type body struct {
	stream io.Reader
	// bytes read so far, and their maximum
	done, limit int64
	stall       *time.Timer // runs only during a Read, so that a slow consumer does not count as a stall
	err         error       // the error that ended the download early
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
		// Drop the bytes beyond the limit.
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

// open returns the content of rawURL, an http, https or file URL. File URLs require
// c.OpenFile.
func (c Client) open(ctx context.Context, rawURL string) (io.ReadCloser, error) {
	u, err := url.Parse(rawURL)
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

// openWeb sends a request for u. It escapes a plus in the path as %2B, as apt does, because
// Amazon S3 and other servers decode a plus as a space. A few servers accept only the
// literal plus, so after a permanent error openWeb retries with that.
func (c Client) openWeb(ctx context.Context, method string, u *url.URL) (*http.Response, error) {
	escaped := *u
	escaped.RawPath = strings.ReplaceAll(u.EscapedPath(), "+", "%2B")
	response, err := c.request(ctx, method, &escaped)
	if err != nil && !isTemporary(err) && escaped.RawPath != u.EscapedPath() {
		// Prefer a temporary error from the second request, because the file may exist
		// after all.
		if response, retryErr := c.request(ctx, method, u); retryErr == nil || isTemporary(retryErr) {
			return response, retryErr
		}
	}
	return response, err
}

// request sends one request for u, and follows redirects. A status other than 200 is an
// error.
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

// withLastHost adds lastHost to err if it differs from firstHost, the host of the original
// request. A server has chosen that name in a redirect, so it is quoted, and truncated to
// the maximum length of a DNS name.
func withLastHost(err error, firstHost, lastHost string) error {
	if lastHost == firstHost {
		return err
	}
	return fmt.Errorf("redirected to %.253q: %w", lastHost, err)
}

// http returns a copy of the configured client that applies this package's redirect rules
// before the client's own.
func (c Client) http() *http.Client {
	client := *cmp.Or(c.HTTP, defaultHTTP)
	checkRedirect := client.CheckRedirect
	client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		next.Header.Del("Referer") // it would show the query to another host
		switch {
		case !isWeb(next.URL):
			return fmt.Errorf("%w: it leads to a URL with the scheme %q", errRedirect, next.URL.Scheme)
		case len(via) > maxRedirects:
			return fmt.Errorf("%w: more than %d redirects", errRedirect, maxRedirects)
		case checkRedirect != nil:
			return checkRedirect(next, via)
		}
		return nil
	}
	return &client
}

// statusError returns the error for a response whose status is not 200. The statuses 408,
// 429 and 5xx give a temporaryError, so that the download is retried.
func statusError(response *http.Response) error {
	code := response.StatusCode
	if code == http.StatusRequestTimeout || code == http.StatusTooManyRequests || code >= http.StatusInternalServerError {
		return &temporaryError{httpStatus(code), min(httpclient.RetryAfter(response), maxRetryAfter)}
	}
	return httpStatus(code)
}

// httpStatus is an error for an HTTP status other than 200. The statuses 404 and 410 match
// [ErrNotFound].
type httpStatus int

// Error implements error. The message contains no text from the server.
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
