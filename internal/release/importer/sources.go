package importer

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// source is a source package that is to be imported.
type source struct {
	archive.Available

	// from is the catalog of the archives in the source's format.
	from archive.Catalog
	only archive.Packages // limits the builds to architecture-dependent or independent packages; empty for all builds
}

// builds returns the builds that are to be imported and whose packages are published.
func (s source) builds() []archive.Packages { return s.from.Builds(s.Available, s.only) }

// archivesToOpen returns the archives that have the same format as one of the archives in
// names. The others cannot supply these builds, so the user needs neither their keys nor
// their mirrors. If names is empty or has an unknown name, it returns all archives, so that
// the later error can list them.
func archivesToOpen(archives []policy.Archive, names []string) []policy.Archive {
	if len(names) == 0 {
		return archives
	}
	needed := map[policy.IndexFormat]bool{}
	for _, withComponent := range names {
		name, _, _ := strings.Cut(withComponent, ":")
		at := slices.IndexFunc(archives, func(a policy.Archive) bool { return a.Name == name })
		if at < 0 {
			return archives
		}
		needed[archives[at].Format] = true
	}
	return slices.DeleteFunc(slices.Clone(archives), func(a policy.Archive) bool { return !needed[a.Format] })
}

// sourcesOfArchives returns the sources of the archives in names, in that order. names has
// the syntax of [Options.From]. An archive or a component without packages is not an error.
func sourcesOfArchives(catalogs archive.Catalogs, archives []policy.Archive, names []string) ([]source, error) {
	var available []source
	for _, format := range slices.Sorted(maps.Keys(catalogs)) {
		for _, s := range catalogs[format].Available() {
			available = append(available, source{Available: s, from: catalogs[format]})
		}
	}
	if len(names) == 0 {
		return available, nil
	}
	var sources []source
	for _, withComponent := range names {
		name, component, _ := strings.Cut(withComponent, ":")
		if err := checkArchive(catalogs, archives, name, component); err != nil {
			return nil, fmt.Errorf("%s: %w", withComponent, err)
		}
		for _, s := range available {
			if s.Archive == name && (component == "" || s.Component == component) {
				sources = append(sources, s)
			}
		}
	}
	return sources, nil
}

// checkArchive returns a usage error if the archive name or its component is not in the
// policy, or if the archive was skipped. This distinguishes a mistyped name from an archive
// that has no packages yet.
func checkArchive(catalogs archive.Catalogs, archives []policy.Archive, name, component string) error {
	var names []string
	for _, a := range archives {
		switch {
		case a.Name != name:
			names = append(names, a.Name)
		case catalogs[a.Format] == nil:
			return failure.Usagef("this archive was skipped; the warning above says why")
		case component != "" && !slices.Contains(a.Components, component):
			return failure.Usagef("unknown component; the policy lists for this archive: %s", cmp.Or(strings.Join(a.Components, ", "), "none"))
		default:
			return nil
		}
	}
	return failure.Advise(failure.Usagef("unknown archive; the suite has %s", strings.Join(names, ", ")), "a list of package URLs is read with: reprosign import - < FILE")
}

// sourcesOfURLs reads package URLs, one on each line, and returns their sources. It omits a
// URL that selects the same builds of the same source as an earlier URL.
func sourcesOfURLs(catalogs archive.Catalogs, architecture string, urls io.Reader) ([]source, error) {
	seen := map[source]bool{}
	var sources []source
	err := eachURL(urls, func(url string) error {
		s, err := sourceOfURL(catalogs, architecture, url)
		if err == nil && !seen[s] { // several packages may have one source
			seen[s] = true
			sources = append(sources, s)
		}
		return err
	})
	return sources, err
}

// sourceOfURL returns the source that the package URL url names. It also returns a source
// that the archives lack; requesting that source later reports the reason.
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
	case "", purl.ArchSource:
	case packaging.Independent:
		only = archive.Independent
	case architecture:
		only = archive.Dependent
	default:
		return source{}, failure.Usagef("--arch is %s, but %s names a package for %s", architecture, p.URL, p.Architecture)
	}
	if p, err = from.Resolve(p); err != nil {
		return source{}, err
	}
	s, found := from.Find(p.Name, p.Version)
	if !found || p.Version != "" {
		// Keep the version as the URL names it, so that the state file still matches after
		// the archives have removed it. Rebuild, the suffix of a binary-only rebuild such
		// as +b1, applies only to the version that was found.
		if s.Name != p.Name || s.Version != p.Version {
			s.Rebuild = ""
		}
		s.Name = p.Name
		s.Version = p.Version
	}
	return source{s, from, only}, nil
}

// maxLine is the longest line of a list of package URLs, and of the state file, in bytes.
const maxLine = 4096

// maxList is the largest list of package URLs, in bytes.
const maxList = 64 << 20

// eachURL calls visit with the package URL of each line of a list.
func eachURL(list io.Reader, visit func(url string) error) error {
	data, err := io.ReadAll(io.LimitReader(list, maxList+1))
	if err != nil {
		return fmt.Errorf("reading package URLs: %w", err)
	}
	if len(data) > maxList {
		return failure.Usagef("the list has more than %d bytes; expected one package URL on each line", maxList)
	}
	text, err := savedtext.Normalize(data)
	if err != nil {
		return failure.Usagef("the list of package URLs: %w", err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if len(line) > maxLine {
			return failure.Usagef("line %d has more than %d bytes; expected one package URL on each line", i+1, maxLine)
		}
		if err := visitLine(line, visit); err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

// visitLine calls visit if the line has a package URL. A comment begins with a # at the start of the
// line or after a space; elsewhere a # is part of the URL.
func visitLine(line string, visit func(url string) error) error {
	words := strings.Fields(line)
	switch {
	case len(words) == 0 || strings.HasPrefix(words[0], "#"):
		return nil
	case len(words) > 1 && !strings.HasPrefix(words[1], "#"):
		return failure.Usagef("%q follows %q; expected one package URL on each line, optionally followed by a # comment", words[1], words[0])
	}
	return visit(words[0])
}
