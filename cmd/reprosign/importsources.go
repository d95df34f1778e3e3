package main

import (
	"bufio"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/failure"
)

// wantedSource is a source that is to be imported.
type wantedSource struct {
	archive.Available

	from catalog
	only archive.Packages // empty: both builds
}

// wantedSources returns the sources that the arguments mean, in the order of the arguments.
func (a *app) wantedSources(catalogs map[string]catalog, architecture string, targets []string) ([]wantedSource, error) {
	if slices.Equal(targets, []string{"-"}) {
		return a.sourcesFromInput(catalogs, architecture)
	}
	var available []wantedSource
	archives := map[string]bool{}
	for _, kind := range slices.Sorted(maps.Keys(catalogs)) {
		for _, s := range catalogs[kind].Available() {
			available, archives[s.Archive] = append(available, wantedSource{Available: s, from: catalogs[kind]}), true
		}
	}
	if len(targets) == 0 {
		return available, nil
	}
	var wanted []wantedSource
	for _, t := range targets {
		name, component, _ := strings.Cut(t, ":")
		before := len(wanted)
		for _, s := range available {
			if s.Archive == name && (component == "" || s.Component == component) {
				wanted = append(wanted, s)
			}
		}
		if len(wanted) == before {
			return nil, failure.Usagef("%s: no source of that archive is there; these have sources: %s", t, strings.Join(slices.Sorted(maps.Keys(archives)), ", "))
		}
	}
	return wanted, nil
}

func (a *app) sourcesFromInput(catalogs map[string]catalog, architecture string) ([]wantedSource, error) {
	seen := map[wantedSource]bool{}
	var wanted []wantedSource
	lines := bufio.NewScanner(a.stdin)
	lines.Buffer(nil, maxURLLine)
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
			seen[s], wanted = true, append(wanted, s)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("reading package URLs: %w", err)
	}
	return wanted, nil
}

// sourceOfURL looks for the source that a package URL means. If the archives do not have it,
// the attempt to request it says why.
func sourceOfURL(catalogs map[string]catalog, architecture, url string) (wantedSource, error) {
	p, err := parsePackageURL(url)
	if err != nil {
		return wantedSource{}, err
	}
	from, ok := catalogs[p.kind]
	if !ok {
		return wantedSource{}, failure.Usagef("%s: the suite has no archive with packages of type %q", url, p.kind)
	}
	var only archive.Packages
	switch packaging.Architecture(p.architecture) {
	case "", "source":
	case packaging.Independent:
		only = archive.Independent
	case architecture:
		only = archive.Dependent
	default:
		return wantedSource{}, failure.Usagef("--arch is %s, but %s names a package for %s", architecture, url, p.architecture)
	}
	s, found := from.Find(p.name, p.version)
	if !found || p.version != "" {
		// A version is remembered as it was named, to know it again when the archives have removed it.
		if s.Name != p.name || s.Version != p.version {
			s.Rebuild = ""
		}
		s.Name, s.Version = p.name, p.version
	}
	return wantedSource{s, from, only}, nil
}
