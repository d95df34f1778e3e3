// Package query finds, lists and explains releases, by querying a coordinator over the bus
// or a [Dashboard] over HTTP. A [Target] is a user's argument: an id, a file, NAME=VERSION
// or a package URL.
//
// The results are the server's data, and are not verified unless a function says so. The
// texts of [Release], [Listed] and [Explanation] that are meant for display pass through
// [words.Plain], which replaces control characters.
package query

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/savedtext"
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
		return nil, failure.Advise(err, "is %s the URL of a dashboard?", d)
	}
	if err == nil && len(data) == 0 && suite != "" { // the export of an unknown suite is empty too
		if _, err := d.source.Get(ctx, "api/v1/suites/"+url.PathEscape(suite), maxPage); errors.Is(err, monitor.ErrMissing) {
			return nil, failure.Advise(failure.Usagef("the dashboard has no suite %q", suite), "%s lists the suites", d)
		}
	}
	return data, err
}

// get fetches path, with at most limit bytes, and decodes the JSON response. It ignores
// unknown members.
func (d Dashboard) get(ctx context.Context, path string, limit int64, into any) error {
	data, err := d.source.Get(ctx, path, limit)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return failure.Advise(fmt.Errorf("unexpected response from %s: %w", d, savedtext.PlainJSONError(err)), "is this the URL of a dashboard?")
	}
	return nil
}

// clean applies [words.Plain] in place.
func clean(texts ...*string) {
	for _, t := range texts {
		*t = words.Plain(*t)
	}
}

// Items implements [Searcher]. It returns an empty list, because only a coordinator can
// search for indexes, approvals and other items that are not releases.
func (Dashboard) Items(context.Context, bus.ItemsRequest) (bus.Items, error) { return bus.Items{}, nil }

// Search implements [Searcher].
func (d Dashboard) Search(ctx context.Context, text string) (bus.Found, error) {
	var found bus.Found
	err := d.get(ctx, "api/v1/search?"+url.Values{"q": {text}}.Encode(), maxPage, &found)
	if errors.Is(err, monitor.ErrMissing) {
		err = failure.Advise(err, "is %s the URL of a dashboard?", d)
	}
	return found, err
}

// ReleasesWith returns the releases whose logged decision contains file, the most recently
// logged first, up to the dashboard's limit. It searches one suite, or all suites if suite
// is "". The results lack the request, the attempt and the times.
func (d Dashboard) ReleasesWith(ctx context.Context, file attest.Digest512, suite string) ([]Listed, error) {
	var found struct {
		Releases []Listed `json:"releases"`
	}
	err := d.get(ctx, fmt.Sprintf("api/v1/sha512/%v?suite=%s", file, url.QueryEscape(suite)), maxPage, &found)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, failure.Advise(err, "is %s the URL of a dashboard?", d)
	}
	for i := range found.Releases {
		found.Releases[i].clean()
	}
	return found.Releases, err
}

// ReleaseFiles returns one release, and the names of its files if it is decided.
func (d Dashboard) ReleaseFiles(ctx context.Context, id attest.Digest) (_ Listed, names []string, err error) {
	var r struct {
		Listed

		Artifacts []struct {
			Name string `json:"name"`
		} `json:"artifacts"`
	}
	err = d.get(ctx, fmt.Sprintf("api/v1/releases/%v", id), maxDifferences, &r)
	r.clean()
	for _, a := range r.Artifacts {
		names = append(names, artifactname.Short(a.Name))
	}
	return r.Listed, names, err
}

// Evidence downloads the evidence of a release. If the release's policy has been replaced,
// it includes the proof that the decision was logged before that. The error wraps
// [monitor.ErrMissing] if there is no evidence yet.
func (d Dashboard) Evidence(ctx context.Context, release attest.Digest) ([]byte, error) {
	return d.source.Get(ctx, fmt.Sprintf("api/v1/releases/%v/evidence?proof=true", release), evidence.MaxBundle)
}

// Policies downloads all signed policies, oldest first.
func (d Dashboard) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	var all struct {
		Policies []*attest.Envelope `json:"policies"`
	}
	err := d.get(ctx, "api/v1/policies", evidence.MaxBundle, &all)
	switch {
	case errors.Is(err, monitor.ErrMissing):
		return nil, failure.Advise(err, "is %s the URL of a dashboard?", d)
	case err != nil:
		return nil, err
	case slices.Contains(all.Policies, nil):
		return nil, fmt.Errorf("unexpected response from %s: an empty policy", d)
	}
	return all.Policies, nil
}

// Certificate downloads the OpenPGP certificate of a signing key, with its revocations. The
// error wraps [monitor.ErrMissing] if the dashboard does not know the certificate, as for a
// key that has signed nothing yet.
func (d Dashboard) Certificate(ctx context.Context, fingerprint string) ([]byte, error) {
	return d.source.Get(ctx, "certificates/"+fingerprint+".asc", openpgp.MaxPublishedFile)
}

// X509Certificate is [Dashboard.Certificate] for a certificate for Secure Boot, in DER.
func (d Dashboard) X509Certificate(ctx context.Context, fingerprint string) ([]byte, error) {
	return d.source.Get(ctx, "certificates/"+fingerprint+".der", authenticode.MaxCertificate)
}

// LeafHash returns the hash of the log entry at index. The error wraps [monitor.ErrMissing]
// if the log is shorter. It uses the JSON route instead of the log's tiles, because an HTTP
// cache may still have the tiles of an earlier log at the same URL.
func (d Dashboard) LeafHash(ctx context.Context, index int64) (tlog.Hash, error) {
	var entry struct {
		Hash tlog.Hash `json:"hash"`
	}
	err := d.get(ctx, fmt.Sprintf("api/v1/log/%d", index), maxPage, &entry)
	return entry.Hash, err
}

// Proof downloads the proof that an entry was logged before the next policy. The error wraps
// [monitor.ErrMissing] if there is no later policy.
func (d Dashboard) Proof(ctx context.Context, index int64) ([]byte, error) {
	return d.source.Get(ctx, fmt.Sprintf("api/v1/log/%d/proof", index), evidence.MaxBundle)
}
