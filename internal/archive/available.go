package archive

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// Available is a source package that can be built again.
type Available struct {
	Archive, Component string
	Name, Version      string
	// Rebuild is what the newest binary-only rebuild added to the version, such as +b1.
	Rebuild string
	// Dependent and Independent say whether there are packages of the architecture, and for all.
	Dependent, Independent bool
	Installer              bool  // some are for Debian's installer (.udeb)
	Size                   int64 // of the published packages, in bytes
}

// Available returns the sources of which the archives have packages, each in its newest
// version, sorted by name.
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

// Find returns the source that [Apt.Published] builds for a name and a version.
func (a *Apt) Find(name, version string) (Available, bool) {
	s, err := a.find(name, version)
	if err != nil {
		return Available{}, false
	}
	return a.available(s), true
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
