package apt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Available implements [archive.Catalog]. It returns the newest version of each source.
func (a *Catalog) Available() []archive.Available {
	var all []archive.Available
	for _, versions := range a.sources {
		s := newestOf(versions)
		if of := a.available(s); !s.extraSourceOnly && of.Size > 0 {
			all = append(all, of)
		}
	}
	slices.SortFunc(all, func(a, b archive.Available) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Find implements [archive.Catalog].
func (a *Catalog) Find(name, version string) (archive.Available, bool) {
	s, err := a.find(name, version)
	if err != nil {
		return archive.Available{}, false
	}
	return a.available(s), true
}

// Builds implements [archive.Catalog].
func (*Catalog) Builds(s archive.Available, only archive.Packages) []archive.Packages {
	var builds []archive.Packages
	if s.Dependent && only != archive.Independent {
		builds = append(builds, archive.Dependent)
	}
	if s.Independent && only != archive.Dependent {
		builds = append(builds, archive.Independent)
	}
	return builds
}

func (a *Catalog) available(s *source) archive.Available {
	component, _, _ := strings.Cut(s.list.Name, "/source/")
	of := archive.Available{Archive: s.list.index.archive.Name, Component: component, Name: s.name, Version: s.version, Installer: s.installer}
	for _, b := range a.publishedFrom(s) {
		if packaging.CompareVersions(b.rebuild(), of.Rebuild) > 0 {
			of.Rebuild = b.rebuild()
		}
		of.Dependent = of.Dependent || b.architecture != packaging.Independent
		of.Independent = of.Independent || b.architecture == packaging.Independent
		of.Size += b.size
	}
	return of
}
