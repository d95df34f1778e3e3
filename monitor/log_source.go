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
	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Errors of a [Source] that callers distinguish.
var (
	// ErrMissing means that the file does not exist.
	ErrMissing = errors.New("not found")
	// ErrUnreachable means that the server did not respond or responded with an error, or
	// that a local file could not be read. It is then unknown whether the file exists.
	ErrUnreachable = errors.New("not reachable")
	// ErrTooLarge means that a file exceeds the size limit for its kind.
	ErrTooLarge = errors.New("too large")
)

// Limits for HTTP requests.
const (
	// requestTimeout limits one attempt to fetch a file.
	requestTimeout = 30 * time.Second
	// maxAttempts is the number of attempts to fetch a file. The pauses between them grow,
	// starting at firstPause.
	maxAttempts = 4
	firstPause  = 500 * time.Millisecond
	// compressedSlack bounds gzip's overhead on incompressible data, which is taken to be
	// one part in compressedSlack, plus compressedSlack bytes.
	compressedSlack = 1 << 10
	// maxIdle keeps one idle connection for each concurrent request.
	maxIdle = parallel
)

// Source provides the files of a log. Implementations must be safe for concurrent use.
type Source interface {
	// Get returns the file at path, which is relative to the source's root, and must be
	// valid in a URL. Errors then wrap [ErrMissing], [ErrUnreachable] or, if the file has
	// more than limit bytes, [ErrTooLarge].
	Get(ctx context.Context, path string, limit int64) ([]byte, error)
	// String returns a human-readable name of the source.
	String() string
}

// Open returns the source for where, which is a directory or an http or https URL. Several
// URLs, separated by commas, name servers with the same files. The source uses one server
// until it becomes unreachable, and then moves to the next.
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

// newClient returns a client that does not follow redirects. The monitor's operator decides
// where a log is read, not the server that responds there.
func newClient() *http.Client {
	return httpclient.New(httpclient.Options{
		Proxy: true, HandshakeTimeout: requestTimeout, IdleTimeout: time.Minute, MaxIdleConns: maxIdle,
		RawBody: true, // see readBody: tlog-tiles lets servers compress even without Accept-Encoding
	})
}

// httpSource is a [Source] that fetches files over HTTP.
type httpSource struct {
	bases   []string
	current atomic.Int64 // index in bases of the server in use
	client  *http.Client
	pause   time.Duration // delay before the second attempt
}

var _ Source = (*httpSource)(nil)

// String implements Source.
func (w *httpSource) String() string { return strings.Join(w.bases, ",") }

// Get implements Source. After [ErrUnreachable] it retries with the next server, up to
// maxAttempts attempts in all.
func (w *httpSource) Get(ctx context.Context, path string, limit int64) ([]byte, error) {
	pauses := retry.Pauses{First: w.pause, Longest: requestTimeout}
	for attempt := 1; ; attempt++ {
		server := w.current.Load()
		data, err := w.get(ctx, w.bases[server]+"/"+path, limit)
		if !errors.Is(err, ErrUnreachable) {
			return data, err
		}
		// If several concurrent requests fail, only one of them advances to the next
		// server.
		w.current.CompareAndSwap(server, (server+1)%int64(len(w.bases)))
		if attempt == maxAttempts || pauses.Wait(ctx) != nil {
			return data, err
		}
	}
}

func (w *httpSource) get(ctx context.Context, fileURL string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fileURL, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileURL, err)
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
		return nil, fmt.Errorf("reading %s: %w", fileURL, ErrMissing)
	default:
		return nil, fmt.Errorf("reading %s: %w: status %d", fileURL, ErrUnreachable, res.StatusCode)
	}
	data, err := readBody(res, limit)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileURL, err)
	}
	return data, nil
}

// readBody returns the body of res, decompressed if necessary. It returns [ErrTooLarge] if
// the content exceeds limit bytes.
func readBody(res *http.Response, limit int64) ([]byte, error) {
	// Compression makes incompressible data slightly larger.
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

// directory is a [Source] that reads files from a local directory.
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
