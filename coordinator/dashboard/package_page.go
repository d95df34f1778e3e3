package dashboard

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

const (
	// packageReleases bounds the releases on the page of a package.
	packageReleases = 100
	// packageFiles bounds the files that are looked up by the name of a package.
	packageFiles = 200
)

// PackagePage holds the contents of the page about a source or a binary package.
type PackagePage struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	// Sources is set on the page of a binary package, and Binaries on that of a source.
	Sources   []string       `json:"sources,omitzero"`
	Binaries  []string       `json:"binaries,omitzero"`
	Latest    []Latest       `json:"latest"` // the newest version's outcome in each suite, architecture and part
	Releases  []PackageBuild `json:"releases"`
	Truncated bool           `json:"truncated,omitzero"` // Releases leaves out further releases
	More      bool           `json:"-"`                  // Binaries may be incomplete
	// PublishedVersions are the source's published versions in each suite and architecture.
	PublishedVersions []pkgstatus.PublishedVersion `json:"publishedVersions,omitempty"`
}

// Latest is the outcome of a release of a package's newest version.
type Latest struct {
	PackageBuild

	Head      string        `json:"head"`     // the state in a few words
	Sentence  string        `json:"sentence"` // the reason for it, as on the page of the release
	By        []string      `json:"by"`       // rebuilders that built the agreed files
	Final     bool          `json:"final"`
	Git       *evidence.Git `json:"git,omitzero"`
	Differs   bool          `json:"-"` // a build differs or failed, and the page about that is public
	Operators []string      `json:"-"` // of the rebuilders in By
}

// PackageBuild is a release of a package.
type PackageBuild struct {
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Opened       attest.Time   `json:"opened"`
	Part         string        `json:"part,omitzero"` // "any" or "all" if it builds only the architecture-dependent or -independent packages of a Debian source
	Insecure     bool          `json:"insecure"`      // its policy is marked as insecure
	// Comparison says whether two builds agree. On the page of a binary package it is about that file.
	Comparison pkgstatus.Comparison `json:"comparison,omitzero"`
}

// Target names what the release builds for: the architecture, with the part if it has one.
func (b PackageBuild) Target() string {
	if b.Part == "" {
		return b.Architecture
	}
	return b.Architecture + " (build " + b.Part + ")"
}

var errNoPackage = &problem{
	http.StatusNotFound, "No such package", "No release has a source or a package with this name. Perhaps it was not submitted yet, or is spelled differently.",
}

// packagePage loads the page for a name. It treats the name as a source if any release has
// that source, and otherwise as a binary package.
func (b *Board) packagePage(r *http.Request) (any, error) {
	p := PackagePage{Schema: "reprosign.package.v1", Name: r.PathValue("name"), Latest: []Latest{}}
	if err := checkWord(p.Name); err != nil {
		return nil, err
	}
	// Try the name as a source. If that finds releases, they are the releases of the
	// page. Read one extra release to learn whether the list is truncated.
	sourceReleases, err := b.reader.Listing(r.Context(), coordinator.Filter{Source: p.Name}, packageReleases+1)
	if err != nil {
		return nil, err
	}
	parts, err := b.reader.Parts(r.Context(), idsOf(sourceReleases))
	if err != nil {
		return nil, err
	}
	compared, err := b.reader.Reproductions(r.Context(), idsOf(sourceReleases))
	if err != nil {
		return nil, err
	}
	for _, l := range sourceReleases {
		insecure, err := b.marks.insecure(r.Context(), l.Policy)
		if err != nil {
			return nil, err
		}
		p.Releases = append(p.Releases, PackageBuild{l.Release, l.Suite, l.Source, l.Version, l.Architecture, l.State, l.Opened, parts[l.Release], insecure, compared[l.Release].Comparison})
	}

	// For a source, its files only supply the names of its binary packages. For a binary
	// package, each file supplies a release and the name of a source.
	files, err := b.filesOf(r.Context(), p.Name, len(sourceReleases) > 0)
	if err != nil {
		return nil, err
	}
	comparisons, err := b.compareFiles(r.Context(), files)
	if err != nil {
		return nil, err
	}
	for i, f := range files {
		if len(sourceReleases) > 0 {
			p.Binaries = append(p.Binaries, f.Name)
			continue
		}
		insecure, err := b.marks.insecure(r.Context(), f.Policy)
		if err != nil {
			return nil, err
		}
		p.Sources = append(p.Sources, f.Source)
		p.Releases = append(p.Releases, PackageBuild{f.Release, f.Suite, f.Source, f.Version, f.Architecture, f.State, f.Opened, "", insecure, comparisons[i]})
	}
	if len(p.Releases) == 0 {
		return nil, errNoPackage
	}

	// Binaries still has one name for each file here, so this tests whether the query
	// reached its limit.
	p.More = len(p.Binaries) == packageFiles
	slices.Sort(p.Sources)
	slices.Sort(p.Binaries)
	p.Sources, p.Binaries = slices.Compact(p.Sources), slices.Compact(p.Binaries)
	slices.SortStableFunc(p.Releases, func(a, b PackageBuild) int { // an old version may be submitted later
		return cmp.Or(packaging.CompareVersions(b.Version, a.Version), int(b.Opened-a.Opened))
	})

	// addLatest needs all releases, sorted. So the list is truncated only at the end.
	if err := b.addLatest(r.Context(), &p); err != nil {
		return nil, err
	}
	// Look up the published versions, the ones that users get, by source. p.Sources is
	// empty if the name itself is the source.
	sources := p.Sources
	if len(sources) == 0 {
		sources = []string{p.Name}
	}
	p.PublishedVersions, err = b.reader.PublishedVersions(r.Context(), pkgstatus.PublishedFilter{Sources: sources}, maxLimit)
	if err != nil {
		return nil, err
	}
	if len(p.Releases) > packageReleases {
		p.Releases, p.Truncated = p.Releases[:packageReleases], true
	}
	return p, nil
}

// filesOf returns the newest files of the source name, if isSource is true. Otherwise name
// is a binary package, and filesOf returns its most recently added files, and its newest
// file in each suite and architecture, however old that is. Each query is limited to
// packageFiles.
func (b *Board) filesOf(ctx context.Context, name string, isSource bool) ([]coordinator.PackageView, error) {
	if isSource {
		return b.reader.Packages(ctx, coordinator.PackageFilter{Source: name, Newest: true}, packageFiles)
	}
	recent, err := b.reader.Packages(ctx, coordinator.PackageFilter{Name: name, Reverse: true}, packageFiles)
	if err != nil || len(recent) < packageFiles {
		return recent, err
	}
	newest, err := b.reader.Packages(ctx, coordinator.PackageFilter{Name: name, Newest: true}, packageFiles)
	return append(newest, slices.DeleteFunc(recent, func(p coordinator.PackageView) bool { return p.Newest })...), err
}

// newestBuilds returns, for the highest version in each suite and architecture, the last
// release of each of its parts. The parts are the separately built halves of a Debian
// source; see [PackageBuild].Part. p.Releases must be sorted by descending version, and
// then newest first.
func (p PackagePage) newestBuilds() []PackageBuild {
	var newest []PackageBuild
	for _, build := range p.Releases {
		// Because of the sort order, a build that was kept earlier replaces this one if
		// it has another (so higher) version, or is a (later) release of the same part.
		replaces := func(kept PackageBuild) bool {
			return kept.Suite == build.Suite && kept.Architecture == build.Architecture && (kept.Version != build.Version || kept.Part == build.Part)
		}
		if !slices.ContainsFunc(newest, replaces) {
			newest = append(newest, build)
		}
	}
	return newest
}

// countedBuilds returns the releases that determine the standings of a source, highest
// version first. A standing is the result of the newest version in one suite and
// architecture, and ignores withdrawn releases. If the highest version was withdrawn,
// countedBuilds includes it too, because visitors must learn of that. Where there is no
// standing, as for a binary package, it uses newestBuilds.
func (b *Board) countedBuilds(ctx context.Context, p *PackagePage) ([]PackageBuild, error) {
	standings, err := b.reader.Standings(ctx, coordinator.Filter{Source: p.Name}, packageReleases)
	if err != nil {
		return nil, err
	}
	builds := p.newestBuilds()
	var ids []attest.Digest
	for _, s := range standings {
		// The standing replaces the builds of its suite and architecture, except for a
		// withdrawn build of another version.
		builds = slices.DeleteFunc(builds, func(n PackageBuild) bool {
			return n.Suite == s.Suite && n.Architecture == s.Architecture && (n.State != bus.StateWithdrawn || n.Version == s.Version)
		})
		ids = append(ids, s.Releases...)
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	if err != nil {
		return nil, err
	}
	parts, err := b.reader.Parts(ctx, ids)
	for _, s := range standings {
		for _, id := range s.Releases {
			// addLatest fills in State, Opened and Insecure.
			builds = append(builds, PackageBuild{
				Release: id, Suite: s.Suite, Source: s.Source, Version: s.Version, Architecture: s.Architecture, Part: parts[id],
				Comparison: compared[id].Comparison,
			})
		}
	}
	slices.SortStableFunc(builds, func(a, b PackageBuild) int { return packaging.CompareVersions(b.Version, a.Version) })
	return builds, err
}

// addLatest fills p.Latest with the outcome of the newest version in each suite and
// architecture.
func (b *Board) addLatest(ctx context.Context, p *PackagePage) error {
	builds, err := b.countedBuilds(ctx, p)
	if err != nil {
		return err
	}
	var ids []attest.Digest
	for _, build := range builds {
		p.Latest, ids = append(p.Latest, Latest{PackageBuild: build, By: []string{}}), append(ids, build.Release)
	}
	views, err := b.reader.ReleasesOf(ctx, ids)
	if err != nil {
		return err
	}
	votes, err := b.reader.VotesOf(ctx, ids)
	if err != nil {
		return err
	}
	for _, v := range views {
		l := &p.Latest[slices.Index(ids, v.Release)]
		l.State = v.State
		l.Opened = v.Opened
		l.Final = v.Final
		l.Head = headOf(v)
		l.Sentence = sentenceOf(v)
		if l.Insecure, err = b.marks.insecure(ctx, v.Policy); err != nil {
			return err
		}
		if l.Git, err = b.gitOf(ctx, v); err != nil {
			return err
		}
		for _, vote := range votes[v.Release] {
			switch vote.View {
			case policy.ViewAgrees:
				l.By = append(l.By, vote.Rebuilder)
				if !slices.Contains(l.Operators, vote.Operator) {
					l.Operators = append(l.Operators, vote.Operator)
				}
			case policy.ViewDiffers, policy.ViewBuildFailed:
				l.Differs = v.Disclosed
			default: // nothing that could be compared
			}
		}
	}
	return nil
}

// Targets returns the distinct values of [PackageBuild.Target] in p.Releases, sorted.
func (p PackagePage) Targets() []string {
	var all []string
	for _, r := range p.Releases {
		all = append(all, r.Target())
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// PackageRow is a version of a package in a suite, with a release for each target.
type PackageRow struct {
	Version, Suite string
	Cells          []*PackageBuild // parallel to [PackagePage.Targets]; nil for a target without a release
}

// Rows returns a row for each version and suite, highest version first. If a cell has
// several releases, it shows the one in p.Latest, or else the one that was opened last.
func (p PackagePage) Rows() []PackageRow {
	var rows []PackageRow
	targets := p.Targets()
	for i := range p.Releases {
		r := &p.Releases[i]
		at := slices.IndexFunc(rows, func(row PackageRow) bool { return row.Version == r.Version && row.Suite == r.Suite })
		if at < 0 {
			at, rows = len(rows), append(rows, PackageRow{r.Version, r.Suite, make([]*PackageBuild, len(targets))})
		}
		// p.Releases has the newest release of a version first, so the first release for
		// a cell stays, unless one in p.Latest replaces it.
		if column := slices.Index(targets, r.Target()); rows[at].Cells[column] == nil {
			rows[at].Cells[column] = r
		}
		if i := slices.IndexFunc(p.Latest, func(l Latest) bool { return l.Release == r.Release }); i >= 0 {
			rows[at].Cells[slices.Index(targets, r.Target())] = &p.Latest[i].PackageBuild
		}
	}
	return rows
}

// Tries returns the number of releases in p with the same suite, version and target as
// build.
func (p PackagePage) Tries(build *PackageBuild) int {
	n := 0
	for _, r := range p.Releases {
		if r.Suite == build.Suite && r.Version == build.Version && r.Architecture == build.Architecture && r.Part == build.Part {
			n++
		}
	}
	return n
}

// Strip returns the releases for the strip of results above the table of versions: the
// first 60 in the cells of [PackagePage.Rows], in reverse order, so that the highest
// version comes last.
func (p PackagePage) Strip() []PackageBuild {
	var strip []PackageBuild
	for _, row := range p.Rows() {
		for _, cell := range row.Cells {
			if cell != nil {
				strip = append(strip, *cell)
			}
		}
	}
	slices.Reverse(strip)
	const most = 60
	return strip[max(0, len(strip)-most):]
}
