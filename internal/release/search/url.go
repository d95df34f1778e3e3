package search

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/purl"
)

// fitsRow reports whether the type, source and architecture of the package URL u match the
// search result r. The type is compared only if r matched as a package. The zero URL
// matches every row.
func fitsRow(u purl.URL, r Row) bool {
	arch := packaging.Architecture(u.Arch)
	switch {
	case u.Type == "":
		return true
	case u.Source != "" && u.Source != r.Source:
		return false
	case r.By == bus.MatchedPackage:
		return r.Package.Kind == u.Kind() && (arch == "" || arch == packaging.Architecture(r.Package.Architecture))
	case arch == "" || arch == purl.ArchSource:
		return true
	case arch == packaging.Independent:
		// Part is "any" if a release builds only the architecture-dependent packages of a
		// Debian source, and "all" if it builds only the independent ones.
		return r.Part != "any"
	}
	// A specific architecture excludes a release that builds only the part "all".
	return r.Part != packaging.Independent && arch == packaging.Architecture(r.Architecture)
}

// fitsSuite reports whether the vendor, distro and repository of u match an archive (a
// distribution's repository) that the named suite builds from. note, if not empty, explains
// why they do not match, or what could not be checked. The zero URL matches every suite.
func fitsSuite(u purl.URL, p *policy.Policy, name string) (fits bool, note string) {
	suite, err := p.Suite(name)
	if u.Type == "" || err != nil {
		return u.Type == "", ""
	}
	archives := p.SuiteArchives(suite)
	if len(archives) == 0 { // only the suite's name is known
		archives = []policy.Archive{{Name: name, Release: name, Format: u.Format()}}
	}
	for _, a := range archives {
		if a.Format != u.Format() {
			continue
		}
		// A certain match ends the search. Otherwise the note on a doubtful match takes
		// precedence over the note on the first mismatch.
		switch doubt, err := u.Check(purl.Archive{Archive: a}); {
		case err == nil && doubt == "":
			return true, ""
		case err == nil:
			fits = true
			note = fmt.Sprintf("suite %s: %s", name, doubt)
		case note == "":
			note = fmt.Sprintf("suite %s does not match: %v", name, err)
		}
	}
	return fits, cmp.Or(note, fmt.Sprintf("suite %s has no archive with packages of type %s", name, u.Type))
}
