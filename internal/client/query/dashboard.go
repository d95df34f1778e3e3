// Package query finds, lists and explains releases, by asking a coordinator over the bus or a
// [Dashboard] over HTTP. A [Target] is what a person names: an id, a file, NAME=VERSION or a package URL.
//
// It verifies nothing: the results are what the server says, without control characters.
package query

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/monitor"
)

// Limits of a dashboard's responses, in bytes.
const (
	maxPage        = 4 << 20 // 50 releases have about 50 KB
	maxDifferences = 16 << 20
	// MaxExport bounds an export. All packages of Debian, in one version, have 25 MB.
	MaxExport = 1 << 30
)

// Dashboard is a client of a dashboard's JSON routes (docs/reference/http.md). If the dashboard is
// unavailable, errors wrap [monitor.ErrUnreachable].
type Dashboard struct{ source monitor.Source }

// OpenDashboard returns a client of the dashboard at a URL. It sends no request.
func OpenDashboard(url string) (Dashboard, error) {
	source, err := monitor.Open(url)
	if err != nil && url != "" && !strings.Contains(url, "://") {
		return Dashboard{}, failure.Usagef("setting dashboard is not a URL; begin it with https:// or http://")
	}
	if err != nil {
		return Dashboard{}, failure.Usagef("setting dashboard: %w", err)
	}
	return Dashboard{source}, nil
}

// String returns the URL.
func (d Dashboard) String() string { return d.source.String() }

// Export downloads the packages of a suite, or of all suites for "", as lines of JSON. With a
// name, it downloads only the packages of that name. An unknown suite is a usage error.
func (d Dashboard) Export(ctx context.Context, suite, name string) ([]byte, error) {
	filter := url.Values{"suite": {suite}}
	if name != "" {
		filter.Set("name", name)
	}
	data, err := d.source.Get(ctx, "api/v1/export?"+filter.Encode(), MaxExport)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, failure.Advise(err, "is %s the URL of a dashboard? Those of earlier versions export no packages", d)
	}
	if err == nil && len(data) == 0 && suite != "" { // the export of an unknown suite is empty too
		if _, err := d.source.Get(ctx, "api/v1/suites/"+url.PathEscape(suite), maxPage); errors.Is(err, monitor.ErrMissing) {
			return nil, failure.Advise(failure.Usagef("the dashboard has no suite %q", suite), "%s lists the suites", d)
		}
	}
	return data, err
}

// get decodes a response, and ignores members that it does not know.
func (d Dashboard) get(ctx context.Context, path string, limit int64, into any) error {
	data, err := d.source.Get(ctx, path, limit)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return failure.Advise(fmt.Errorf("unexpected response from %s: %w", d, err), "is this the URL of a dashboard?")
	}
	return nil
}

// clean applies [words.Plain] in place.
func clean(texts ...*string) {
	for _, t := range texts {
		*t = words.Plain(*t)
	}
}
