package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// packageParameters are the filters of every list of packages.
var packageParameters = parameters{
	"suite":        "only packages of this suite",
	"source":       "only packages of this source",
	"name":         "only packages with this name, as package managers know it",
	"version":      "only packages of this version",
	"architecture": "only packages for this architecture",
	"file":         "only the package with this file name",
	"newest":       "true lists only the newest version of each package in its suite and architecture",
	"published":    "true lists only the packages of the published version of each source",
}

// packagesParameters adds paging to packageParameters.
var packagesParameters = packageParameters.and(parameters{
	"limit": "how many packages to list, 1 to 200; 50 if absent",
	"after": "continues a list; take the value from the field next of the previous response",
})

// Packages holds one page of the list of packages, sorted by name.
type Packages struct {
	Schema   string    `json:"schema"`
	Packages []Package `json:"packages"`
	// Next is the query string of the next page. It is empty on the last page.
	Next string `json:"next,omitzero"`
}

// Package is a file of a release, usually an installable package, with the result of its
// rebuilds.
type Package struct {
	Name         string             `json:"name"`
	Version      string             `json:"version"` // with the epoch, if the release states one
	Architecture string             `json:"architecture"`
	Kind         string             `json:"kind,omitzero"` // deb and others; absent if the file is no package
	File         string             `json:"file"`
	SHA256       attest.Digest      `json:"sha256,omitzero"` // of the agreed file, else of the publisher's
	Suite        string             `json:"suite"`
	Source       string             `json:"source"`
	Result       coordinator.Result `json:"result"` // equal if enough operators built this file
	Release      attest.Digest      `json:"release"`
	State        bus.State          `json:"state"` // of the release
	Opened       attest.Time        `json:"opened"`
	Newest       bool               `json:"newest"` // it is the newest version of this package in its suite and architecture
	// Published is the reproducibility rating of the source's published version, if the
	// file's release is one of those that determine this rating.
	Published pkgstatus.Rating `json:"published,omitzero"`
	// Counted is the result of the source's newest version, if the file's release is one of
	// those that determine this result.
	Counted  coordinator.Result `json:"counted,omitzero"`
	Insecure bool               `json:"insecure"` // the release's policy is marked as insecure
	// Comparison says whether two builds of the file agree. It is empty until the decision
	// on the release is public.
	Comparison pkgstatus.Comparison `json:"comparison,omitzero"`
}

func (b *Board) packagesOf(ctx context.Context, files []coordinator.PackageView) ([]Package, error) {
	comparisons, err := b.compareFiles(ctx, files)
	if err != nil {
		return nil, err
	}
	all := make([]Package, len(files))
	for i, p := range files {
		insecure, err := b.marks.insecure(ctx, p.Policy)
		if err != nil {
			return nil, err
		}
		all[i] = Package{
			Name: p.Name, Version: p.Version, Architecture: p.Architecture, Kind: p.Kind, File: p.File, SHA256: p.SHA256, Suite: p.Suite, Source: p.Source,
			Result: p.Result, Release: p.Release, State: p.State, Opened: p.Opened, Newest: p.Newest, Counted: p.Counted, Insecure: insecure,
			Comparison: comparisons[i], Published: p.Published,
		}
	}
	return all, nil
}

func (b *Board) packages(r *http.Request) (any, error) {
	q, err := packagesParameters.read(r)
	if err != nil {
		return nil, err
	}
	limit, err := q.limit()
	if err != nil {
		return nil, err
	}
	after, err := parsePackagePosition(q["after"])
	if err != nil {
		return nil, err
	}
	found, q, err := b.findPackages(r.Context(), q, after, limit+1)
	if err != nil {
		return nil, err
	}
	out := Packages{Schema: "reprosign.packages.v1"}
	if out.Packages, err = b.packagesOf(r.Context(), found[:min(len(found), limit)]); err != nil {
		return nil, err
	}
	if len(found) > limit {
		last := found[limit-1]
		out.Next = q.with("after", fmt.Sprintf("%d.%s", last.ID, last.Name)).encode()
	}
	return out, nil
}

// findPackages returns up to limit packages that match q, starting after the position
// after. If there are none, it retries with the source, name and architecture in lower
// case. It also returns the query that it used last.
func (b *Board) findPackages(ctx context.Context, q query, after coordinator.PackagePosition, limit int) ([]coordinator.PackageView, query, error) {
	newest, err := q.flag("newest")
	if err != nil {
		return nil, q, err
	}
	published, err := q.flag("published")
	if err != nil {
		return nil, q, err
	}
	q, _ = q.lower("suite") // suite names are always lower case
	find := func(q query) ([]coordinator.PackageView, query, error) {
		found, err := b.reader.Packages(ctx, coordinator.PackageFilter{
			Suite: q["suite"], Source: q["source"], File: q["file"], Name: q["name"], Version: q["version"], Architecture: q["architecture"],
			Newest: newest, Published: published, After: after,
		}, limit)
		return found, q, err
	}
	found, q, err := find(q)
	if lowered, changed := q.lower("source", "name", "architecture"); err == nil && len(found) == 0 && changed {
		return find(lowered)
	}
	return found, q, err
}

// parsePackagePosition parses a paging cursor of the form ID.NAME. An empty text gives the
// zero position.
func parsePackagePosition(text string) (coordinator.PackagePosition, error) {
	if text == "" {
		return coordinator.PackagePosition{}, nil
	}
	const decimal, bits = 10, 32
	number, name, _ := strings.Cut(text, ".")
	id, err := strconv.ParseInt(number, decimal, bits)
	if err != nil || name == "" {
		return coordinator.PackagePosition{}, badRequest("The list cannot be continued from there.")
	}
	return coordinator.PackagePosition{Name: name, ID: int32(id)}, nil
}
