package main

import (
	"bufio"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/archive"
)

// wantedSource is a source that is to be imported.
type wantedSource struct {
	archive.Available

	only archive.Packages // empty: both builds
}

// builds returns the wanted builds whose packages are published.
func (s wantedSource) builds() []archive.Packages {
	var builds []archive.Packages
	if s.Dependent && s.only != archive.Independent {
		builds = append(builds, archive.Dependent)
	}
	if s.Independent && s.only != archive.Dependent {
		builds = append(builds, archive.Independent)
	}
	return builds
}

// wantedSources returns the sources that the arguments mean, in the order of the arguments.
func (a *app) wantedSources(apt *archive.Apt, architecture string, targets []string) ([]wantedSource, error) {
	if slices.Equal(targets, []string{"-"}) {
		return a.sourcesFromInput(apt, architecture)
	}
	var available []wantedSource
	for _, s := range apt.Available() {
		available = append(available, wantedSource{Available: s})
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
			return nil, usagef("%s: no source of that archive is there; the suite may build with %s", t, apt)
		}
	}
	return wanted, nil
}

func (a *app) sourcesFromInput(apt *archive.Apt, architecture string) ([]wantedSource, error) {
	seen := map[wantedSource]bool{}
	var wanted []wantedSource
	lines := bufio.NewScanner(a.stdin)
	lines.Buffer(nil, maxURLLine)
	for number := 1; lines.Scan(); number++ {
		line := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff"))
		if line == "" {
			continue
		}
		s, err := sourceOfURL(apt, architecture, line)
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
// it has no builds, and the attempt to request it says why.
func sourceOfURL(apt *archive.Apt, architecture, url string) (wantedSource, error) {
	p, err := parsePackageURL(url)
	if err != nil {
		return wantedSource{}, err
	}
	if p.kind != "deb" {
		return wantedSource{}, usagef("%s: packages of type %q cannot be imported, only those of type deb", url, p.kind)
	}
	var only archive.Packages
	switch p.architecture {
	case "", "source":
	case packaging.Independent:
		only = archive.Independent
	case architecture:
		only = archive.Dependent
	default:
		return wantedSource{}, usagef("--arch is %s, but %s names a package for %s", architecture, url, p.architecture)
	}
	s, found := apt.Find(p.name, p.version)
	if !found || p.version != "" {
		// A version is remembered as it was named, to know it again when the archives have removed it.
		if s.Name != p.name || s.Version != p.version {
			s.Rebuild = ""
		}
		s.Name, s.Version = p.name, p.version
	}
	return wantedSource{s, only}, nil
}
