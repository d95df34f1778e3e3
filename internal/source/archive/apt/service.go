package apt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const (
	// serviceTimeout limits the download of a small file, including retries. It leaves room
	// for the longest delay that a server may request.
	serviceTimeout = 90 * time.Second
	// servicePause is how long [Catalog.download] skips a service after a failure, so that
	// an import of many sources does not wait for a timeout with each.
	servicePause = 5 * time.Minute
)

// ErrUnavailable reports that a service for snapshots or .buildinfo files has failed. A
// later run may succeed.
var ErrUnavailable = errors.New("is unavailable")

// outage is the last failure of a service.
type outage struct {
	err   error
	since time.Time
}

// recordOutage records that service has failed, and returns an error that wraps
// [ErrUnavailable]. If ctx is done, it records nothing and returns the context's cause.
func (a *Catalog) recordOutage(ctx context.Context, service string, cause error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	a.outages[service] = outage{fmt.Errorf("%s %w: %v", fetch.Redacted(service), ErrUnavailable, cause), time.Now()} //nolint:errorlint // the cause must not pass for an answer
	return a.outages[service].err
}

// download returns the file at path below service, of at most limit bytes. Its error wraps
// [fetch.ErrNotFound] or [ErrUnavailable], or is the cause of ctx. For servicePause after an
// outage, it returns the same error without sending a request.
func (a *Catalog) download(ctx context.Context, service, path string, limit int64) (data []byte, err error) {
	if o := a.outages[service]; o.err != nil && time.Since(o.since) < servicePause {
		return nil, o.err
	}
	limited, cancel := context.WithTimeoutCause(ctx, serviceTimeout, fmt.Errorf("no answer within %v", serviceTimeout))
	defer cancel()
	err = a.cache.client.Get(limited, fetch.URLs([]string{service}, path), limit, func(_ string, body io.Reader) (err error) {
		data, err = io.ReadAll(body)
		if err == nil && bytes.HasPrefix(bytes.TrimSpace(data), []byte("<")) {
			return errors.New("it sent a web page") // such as the challenge page of a bot filter
		}
		return err
	})
	if err != nil && !errors.Is(err, fetch.ErrNotFound) {
		return nil, a.recordOutage(ctx, service, err)
	}
	return data, err
}

// cached returns the cached response of service for path, or nil.
func (a *Catalog) cached(service, path string) []byte {
	data, err := os.ReadFile(a.responseFile(service, path))
	if err != nil {
		return nil
	}
	return data
}

// store caches data as the response of service for path.
func (a *Catalog) store(service, path string, data []byte) error {
	return archive.Store(a.responseFile(service, path), bytes.NewReader(data))
}

// responseFile returns the cache file for a response. Its name is a digest, so it is pruned
// like a download.
func (a *Catalog) responseFile(service, path string) string {
	return filepath.Join(a.cache.dir, attest.SHA256([]byte(service+"/"+path)).String())
}
