package apt

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// source is a source package in a list of an archive.
type source struct {
	needs

	list          *list
	name, version string
	directory     string // below the archive's URL
	checksums     string // lines of digest, size and name
	binaries      string // the field Binary: names of its packages, with commas; empty if unknown
	// extraSourceOnly is true if the archive keeps the source only because other packages
	// contain parts of it.
	extraSourceOnly bool
	// installer is true if some of its packages are for Debian's installer.
	installer bool
}

// String returns name and version.
func (s *source) String() string { return s.name + " " + s.version }

// replacedBy returns a newer package that has replaced one of the packages of s, or nil. It
// considers only the packages of the given kind (architecture-dependent, independent or
// both) from the given build. build is the source's version, with the suffix of a
// binary-only rebuild such as +b1. listed holds the packages of all versions of the source
// in one index.
//
// A build can be replaced in part: an archive keeps an old library or kernel that is still
// in use, and replaces the other packages.
func (s *source) replacedBy(listed []*binary, build string, kind archive.Packages) *binary {
	names := strings.Fields(strings.ReplaceAll(s.binaries, ",", " "))
	later := func(b *binary) bool { return packaging.CompareVersions(b.build(), build) > 0 }
	for _, b := range listed {
		remains := func(old *binary) bool { return old.name == b.name && old.sourceVersion == s.version && !later(old) }
		// b is a replacement if it is later, s may have built a package of its name and
		// kind, and that package is no longer listed.
		if later(b) && includes(kind, b) && (len(names) == 0 || slices.Contains(names, b.name)) && !slices.ContainsFunc(listed, remains) {
			return b
		}
	}
	return nil
}

// filesOf returns the .dsc of s and the files that it lists, each with up to maxURLs URLs.
// The URLs include other archives that have the same files, because a security update moves
// to the main archive at a point release.
func (a *Catalog) filesOf(s *source) ([]attest.Source, error) {
	files, err := packaging.ReadChecksums(s.checksums)
	if err != nil {
		return nil, fmt.Errorf("source %s: %w", s, err)
	}
	copies := []*source{s}
	for _, other := range a.sources[s.name] {
		if other != s && other.checksums == s.checksums {
			copies = append(copies, other)
		}
	}
	for i, f := range files {
		var urls []string
		for _, c := range copies {
			urls = append(urls, c.list.index.urls(c.directory+"/"+f.Name)...)
		}
		files[i].URLs = urls[:min(len(urls), maxURLs)]
	}
	return files, nil
}

// maxURLs is the maximum number of URLs for one source file in a recipe.
const maxURLs = 8

// readSources parses a Sources list. It skips entries whose names are unsafe to use as
// paths or arguments.
func readSources(r io.Reader, from *list) ([]*source, error) {
	var all []*source
	err := repoindex.ReadParagraphs(r, func(p *repoindex.Paragraph) error {
		if p.IrregularSource() != "" {
			return nil
		}
		all = append(all, &source{
			list: from, name: p.Get("Package"), version: p.Get("Version"), directory: path.Clean(p.Get("Directory")), checksums: p.Get("Checksums-Sha256"),
			extraSourceOnly: p.Get("Extra-Source-Only") == "yes", installer: strings.Contains(p.Get("Package-List"), " udeb "),
			binaries: p.Get("Binary"), needs: needsOf(p.Get),
		})
		return nil
	})
	return all, err
}

// needs holds the unparsed build dependencies and build conflicts of a source package.
type needs struct {
	depends, dependsArch, dependsIndep       string
	conflicts, conflictsArch, conflictsIndep string
}

// needsOf reads the needs of a source package. get returns the value of a control field.
func needsOf(get func(field string) string) needs {
	return needs{
		depends: get("Build-Depends"), dependsArch: get("Build-Depends-Arch"), dependsIndep: get("Build-Depends-Indep"),
		conflicts: get("Build-Conflicts"), conflictsArch: get("Build-Conflicts-Arch"), conflictsIndep: get("Build-Conflicts-Indep"),
	}
}

// asPackage returns a dummy package whose dependencies and conflicts are those for building
// the given kind of packages from the source. Debian's builders install build dependencies
// the same way. source is the source's name and version, for messages.
func (n *needs) asPackage(source string, packages archive.Packages, architecture string) (*binary, error) {
	depends := []string{n.depends}
	conflicts := []string{n.conflicts}
	if packages != archive.Independent {
		depends = append(depends, n.dependsArch)
		conflicts = append(conflicts, n.conflictsArch)
	}
	if packages != archive.Dependent {
		depends = append(depends, n.dependsIndep)
		conflicts = append(conflicts, n.conflictsIndep)
	}
	b := &binary{name: "source", version: source}
	for _, f := range []struct {
		from []string
		to   *string
	}{{depends, &b.depends}, {conflicts, &b.conflicts}} {
		relations, err := parseRelations(strings.Join(f.from, ","), architecture)
		if err != nil {
			return nil, fmt.Errorf("source %s: %w", source, err)
		}
		var words []string
		for _, alts := range relations {
			if f.to == &b.depends {
				alts = alts.preferred()
			}
			words = append(words, alts.String())
		}
		*f.to = strings.Join(words, ", ")
	}
	return b, nil
}

// preferred returns the leading alternatives that name the first package. Debian's builders
// ignore the other alternatives too, since these would make a build depend on what else is
// installed.
func (a alternatives) preferred() alternatives {
	n := 1
	for n < len(a) && a[n].name == a[0].name {
		n++
	}
	return a[:n]
}
