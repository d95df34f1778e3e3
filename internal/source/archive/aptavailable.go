package archive

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// Available implements [Catalog]. It returns the newest version of each source.
func (a *Apt) Available() []Available {
	var all []Available
	for _, versions := range a.sources {
		s := newestOf(versions)
		if of := a.available(s); !s.kept && of.Size > 0 {
			all = append(all, of)
		}
	}
	slices.SortFunc(all, func(a, b Available) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Find implements [Catalog].
func (a *Apt) Find(name, version string) (Available, bool) {
	s, err := a.find(name, version)
	if err != nil {
		return Available{}, false
	}
	return a.available(s), true
}

// Builds implements [Catalog].
func (*Apt) Builds(s Available, only Packages) []Packages {
	var builds []Packages
	if s.Dependent && only != Independent {
		builds = append(builds, Dependent)
	}
	if s.Independent && only != Dependent {
		builds = append(builds, Independent)
	}
	return builds
}

func (a *Apt) available(s *source) Available {
	component, _, _ := strings.Cut(s.list.Name, "/source/")
	of := Available{Archive: s.list.index.archive.Name, Component: component, Name: s.name, Version: s.version, Installer: s.installer}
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
