package pacman

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const pkgbuildName = "PKGBUILD"

// HasPKGBUILD reports whether a directory has a PKGBUILD.
func HasPKGBUILD(dir string) bool { return osfile.Exists(filepath.Join(dir, pkgbuildName)) }

// CompleteTarget sets t.Directory unless arg is a package URL, and rejects Debian's build
// options. It does not set the machine architecture, which the packages record.
func CompleteTarget(t *archive.Target, arg string) error {
	if t.Build != (archive.Build{}) {
		return failure.Usagef("--build and --build-options are for Debian packages, not for %s", arg)
	}
	if !purl.Is(arg) {
		t.Directory = arg
	}
	return nil
}

// Resolve implements [archive.Catalog]. A pacman database does not name its vendor, so the
// package URL is compared only with what the policy says about each archive.
func (a *Catalog) Resolve(t archive.Target) (archive.Target, error) {
	u := t.URL
	// The target was not given as a package URL.
	if u.Type == "" {
		return t, nil
	}
	t.Name = a.canonicalName(t.Name)
	listed := a.listed(t.Name, t.Version)
	source, found := a.Find(t.Name, t.Version)
	if found && u.Source != "" && u.Source != source.Name {
		return t, failure.Usagef("%v: the source of this package is %s", u, source.Name)
	}
	if err := a.checkArchitecture(u, t.Name, listed); err != nil {
		return t, err
	}
	// Compare the URL with each archive that lists one of the packages, or with all
	// archives if the package was not found.
	var fits []archive.Fit
	for _, repo := range a.config.Archives {
		listsPackage := func(p place) bool {
			return p.index.Archive == repo.Name && slices.ContainsFunc(slices.Collect(maps.Values(listed)), func(entry repoindex.Entry) bool { return p.packages[entry.Name].SHA256 == entry.SHA256 })
		}
		if !found || slices.ContainsFunc(a.places, listsPackage) {
			fits = append(fits, archive.FitOf(u, purl.Archive{Archive: repo}))
		}
	}
	return t, a.config.Accept(u, fits)
}

// canonicalName returns name with the capitalization that the archives use. Package URLs
// are in lower case.
func (a *Catalog) canonicalName(name string) string {
	if _, found := a.Find(name, ""); found {
		return name
	}
	for _, p := range a.places {
		for _, e := range p.packages {
			for _, spelled := range []string{e.Name, e.Source} {
				if strings.EqualFold(spelled, name) {
					return spelled
				}
			}
		}
	}
	return name
}

// checkArchitecture returns a usage error if u names a binary architecture that the
// archives contradict. It compares the package called name, or else all packages of the
// PKGBUILD called name, of which one must match.
//
// listed holds the packages of the requested version. If it is empty, the current version
// is compared instead, if there is one, and "any" matches every architecture.
func (a *Catalog) checkArchitecture(u purl.URL, name string, listed map[string]repoindex.Entry) error {
	unlisted := len(listed) == 0
	if unlisted {
		listed = a.listed(name, "")
	}
	if e, ok := listed[name]; ok {
		listed = map[string]repoindex.Entry{name: e}
	}
	wanted := packaging.Architecture(u.Arch)
	listedArch := ""
	for _, key := range slices.Sorted(maps.Keys(listed)) {
		listedArch = listed[key].Architecture
		// Between the requested and the current version, the architecture may have changed
		// from or to "any".
		if arch := packaging.Architecture(listedArch); arch == wanted || unlisted && slices.Contains([]string{arch, wanted}, packaging.Independent) {
			return nil
		}
	}
	// There is no contradiction if the archives list no such package, or if u names no
	// binary architecture.
	if listedArch == "" || u.Arch == "" || u.Arch == purl.ArchSource {
		return nil
	}
	return failure.Usagef("%v: the archives have this package for %s, not for %s", u, listedArch, u.Arch)
}

// CheckPackagingURL checks that c.Packaging is a URL template with {base}, which is
// required to download the PKGBUILDs of arbitrary packages.
func CheckPackagingURL(c archive.Config) error {
	const remedy = "pass --packaging URL, with {base} and {tag} for the name and version of a PKGBUILD"
	switch {
	case c.Packaging == "":
		return failure.Usagef("archives for pacman: the location of PKGBUILDs is %w; %s", archive.ErrNotSet, remedy)
	case !strings.Contains(c.Packaging, "{base}"):
		return failure.Usagef("archives for pacman: %s", remedy)
	}
	return nil
}
