package monitor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/pure/decompress"
)

// Errors of a source that its callers act on.
var (
	// ErrMissing says that there is no such file.
	ErrMissing = errors.New("not found")
	// ErrUnreachable says that the server did not answer, or answered with an error of
	// its own. Whether the file exists is then unknown.
	ErrUnreachable = errors.New("not reachable")
	// ErrTooLarge says that a file is longer than any of its kind may be.
	ErrTooLarge = errors.New("too large")
)

// Bounds of requests over HTTP.
const (
	// requestTimeout bounds one attempt at one file.
	requestTimeout = 30 * time.Second
	// maxAttempts at a file, with longer and longer pauses between them.
	maxAttempts = 4
	firstPause  = 500 * time.Millisecond
	// compressedSlack is more than gzip adds to what it cannot compress.
	compressedSlack = 1 << 10
	// maxIdle keeps as many connections open as a reader has requests under way.
	maxIdle = parallel
)

// Source gives the files of a log by their paths below it. It is safe for
// concurrent use.
type Source interface {
	// Get returns a file. Errors wrap [ErrMissing], [ErrUnreachable] or, above
	// limit bytes, [ErrTooLarge].
	Get(ctx context.Context, path string, limit int64) ([]byte, error)
	// String names the source for people.
	String() string
}

// Open returns the source at a URL (http or https) or in a directory. Several URLs, separated by
// commas, are servers with the same files: the source stays with one until that does not answer.
func Open(where string) (Source, error) {
	if !strings.Contains(where, "://") {
		info, err := os.Stat(where)
		if err != nil {
			return nil, fmt.Errorf("opening log: %w", err)
		}
		if !info.IsDir() {
			return nil, fmt.Errorf("opening log: %s is neither a URL nor a directory", where)
		}
		return directory(where), nil
	}
	bases := strings.Split(where, ",")
	if slices.ContainsFunc(bases, func(s string) bool { return !strings.Contains(s, "://") }) {
		bases = []string{where} // the comma is part of a path
	}
	for i, text := range bases {
		base, err := url.Parse(text)
		if err != nil {
			return nil, errors.New("opening log: the address is not a valid URL") // err quotes it, and whatever secret is in it
		}
		if base.Scheme != "http" && base.Scheme != "https" || base.Host == "" || base.RawQuery != "" || base.Fragment != "" || base.User != nil {
			return nil, fmt.Errorf("opening log: invalid URL %s, expected http or https with only a host and a path", base.Redacted())
		}
		bases[i] = strings.TrimSuffix(text, "/")
	}
	return &httpSource{bases: bases, client: newClient(), pause: firstPause}, nil
}

// newClient returns a client that asks the named host and nobody else: where a
// log stands is for its operator to say, not for whoever answers there.
func newClient() *http.Client {
	return httpclient.New(httpclient.Options{
		Proxy: true, HandshakeTimeout: requestTimeout, IdleTimeout: time.Minute, MaxIdleConns: maxIdle,
		RawBody: true, // see readBody: tlog-tiles lets servers compress also for those who did not ask
	})
}

// httpSource is a log over HTTP.
type httpSource struct {
	bases   []string
	current atomic.Int64 // index of the one that is asked
	client  *http.Client
	pause   time.Duration // before the second attempt
}

var _ Source = (*httpSource)(nil)

// String implements Source.
func (w *httpSource) String() string { return strings.Join(w.bases, ",") }

// Get implements Source. What fails for a moment is tried again.
func (w *httpSource) Get(ctx context.Context, path string, limit int64) ([]byte, error) {
	pauses := retry.Pauses{First: w.pause, Longest: requestTimeout}
	for attempt := 1; ; attempt++ {
		server := w.current.Load()
		data, err := w.get(ctx, w.bases[server]+"/"+path, limit)
		if !errors.Is(err, ErrUnreachable) {
			return data, err
		}
		// Of the requests that fail together, only one moves on.
		w.current.CompareAndSwap(server, (server+1)%int64(len(w.bases)))
		if attempt == maxAttempts || pauses.Wait(ctx) != nil {
			return data, err
		}
	}
}

func (w *httpSource) get(ctx context.Context, at string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", at, err)
	}
	req.Header.Set("Accept-Encoding", "gzip")
	res, err := w.client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer res.Body.Close()
	switch {
	case res.StatusCode == http.StatusOK:
	case res.StatusCode == http.StatusNotFound, res.StatusCode == http.StatusGone:
		return nil, fmt.Errorf("reading %s: %w", at, ErrMissing)
	default:
		return nil, fmt.Errorf("reading %s: %w: status %d", at, ErrUnreachable, res.StatusCode)
	}
	data, err := readBody(res, limit)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", at, err)
	}
	return data, nil
}

// readBody reads an answer, compressed or not, up to limit bytes of content.
func readBody(res *http.Response, limit int64) ([]byte, error) {
	// What does not compress grows a little by the attempt.
	content := io.LimitReader(res.Body, limit+limit/compressedSlack+compressedSlack)
	switch encoding := res.Header.Get("Content-Encoding"); encoding {
	case "", "identity":
	case "gzip":
		unpacked, err := decompress.Gzip(content)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
		}
		content = io.LimitReader(unpacked, limit+1)
	default:
		return nil, fmt.Errorf("%w: unknown content encoding %.40q", ErrUnreachable, encoding)
	}
	data, err := io.ReadAll(content)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
	}
	return data, nil
}

// directory is a log as static files.
type directory string

var _ Source = directory("")

// String implements Source.
func (d directory) String() string { return string(d) }

// Get implements Source.
func (d directory) Get(_ context.Context, path string, limit int64) ([]byte, error) {
	if !filepath.IsLocal(path) {
		return nil, fmt.Errorf("reading %s: %w", path, ErrMissing)
	}
	name := filepath.Join(string(d), filepath.FromSlash(path))
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !info.Mode().IsRegular():
		return nil, fmt.Errorf("reading %s: %w", name, ErrMissing)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	case info.Size() > limit:
		return nil, fmt.Errorf("reading %s: %w: more than %d bytes", name, ErrTooLarge, limit)
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return data, nil
}
