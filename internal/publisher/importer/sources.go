package importer

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/failure"
)

// maxLine is the longest package URL that is read, and the longest line of the memory, in bytes.
const maxLine = 4096

// source is a source package that is to be imported.
type source struct {
	archive.Available

	from archive.Catalog
	only archive.Packages // empty: all builds
}

// builds returns the builds that are to be imported and whose packages are published.
func (s source) builds() []archive.Packages { return s.from.Builds(s.Available, s.only) }

// sourcesOfArchives returns the sources of archives, as [Options.From] names them and in that order.
func sourcesOfArchives(catalogs archive.Catalogs, names []string) ([]source, error) {
	var available []source
	archives := map[string]bool{}
	for _, format := range slices.Sorted(maps.Keys(catalogs)) {
		for _, s := range catalogs[format].Available() {
			available, archives[s.Archive] = append(available, source{Available: s, from: catalogs[format]}), true
		}
	}
	if len(names) == 0 {
		return available, nil
	}
	var sources []source
	for _, t := range names {
		name, component, _ := strings.Cut(t, ":")
		before := len(sources)
		for _, s := range available {
			if s.Archive == name && (component == "" || s.Component == component) {
				sources = append(sources, s)
			}
		}
		if len(sources) == before {
			return nil, failure.Usagef("%s: unknown or empty archive; archives with sources: %s", t, strings.Join(slices.Sorted(maps.Keys(archives)), ", "))
		}
	}
	return sources, nil
}

// sourcesOfURLs reads package URLs, one on each line, and returns each of their sources once.
func sourcesOfURLs(catalogs archive.Catalogs, architecture string, urls io.Reader) ([]source, error) {
	seen := map[source]bool{}
	var sources []source
	lines := bufio.NewScanner(urls)
	lines.Buffer(nil, maxLine)
	for number := 1; lines.Scan(); number++ {
		line := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff"))
		if line == "" {
			continue
		}
		s, err := sourceOfURL(catalogs, architecture, line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		if !seen[s] { // several packages may have one source
			seen[s], sources = true, append(sources, s)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("reading package URLs: %w", err)
	}
	return sources, nil
}

// sourceOfURL looks for the source that a package URL means. If the archives do not have it,
// the attempt to request it says why.
func sourceOfURL(catalogs archive.Catalogs, architecture, url string) (source, error) {
	p, err := archive.ParsePackageURL(url)
	if err != nil {
		return source{}, err
	}
	from, err := catalogs.For(p)
	if err != nil {
		return source{}, fmt.Errorf("%s: %w", url, err)
	}
	var only archive.Packages
	switch packaging.Architecture(p.Architecture) {
	case "", "source":
	case packaging.Independent:
		only = archive.Independent
	case architecture:
		only = archive.Dependent
	default:
		return source{}, failure.Usagef("--arch is %s, but %s names a package for %s", architecture, url, p.Architecture)
	}
	s, found := from.Find(p.Name, p.Version)
	if !found || p.Version != "" {
		// A version is remembered as it was named, to know it again when the archives have removed it.
		if s.Name != p.Name || s.Version != p.Version {
			s.Rebuild = ""
		}
		s.Name, s.Version = p.Name, p.Version
	}
	return source{s, from, only}, nil
}
