package archive

import (
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
)

// source is a source package in a list of an archive.
type source struct {
	needs

	list          *list
	name, version string
	directory     string // below the archive's URL
	checksums     string // lines of digest, size and name
	// kept says that it is in the archive only because packages contain parts of it.
	kept bool
	// installer says that some of its packages are for Debian's installer.
	installer bool
}

// String returns name and version.
func (s *source) String() string { return s.name + " " + s.version }

// filesOf returns the .dsc of a source and what it lists, with their URLs in every archive that
// has the same files: a security update moves to the main archive at a point release.
func (a *Apt) filesOf(s *source) ([]attest.Source, error) {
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

// maxURLs is how many a recipe may give for one source file.
const maxURLs = 8

// readSources reads a list of sources.
func readSources(r io.Reader, of *list) ([]*source, error) {
	var all []*source
	err := eachParagraph(r, func(p deb822.Paragraph) error {
		s := &source{list: of}
		var kept, packages string
		fields := s.needs.fields()
		maps.Copy(fields, map[string]*string{
			"Package": &s.name, "Version": &s.version, "Directory": &s.directory, "Checksums-Sha256": &s.checksums, "Extra-Source-Only": &kept, "Package-List": &packages,
		})
		take(p, fields)
		s.kept, s.installer = kept == "yes", strings.Contains(packages, " udeb ")
		all = append(all, s)
		return nil
	})
	return all, err
}

// needs are the fields of a source package that say what it is built with.
type needs struct {
	depends, dependsArch, dependsIndep       string
	conflicts, conflictsArch, conflictsIndep string
}

func (n *needs) fields() map[string]*string {
	return map[string]*string{
		"Build-Depends": &n.depends, "Build-Depends-Arch": &n.dependsArch, "Build-Depends-Indep": &n.dependsIndep,
		"Build-Conflicts": &n.conflicts, "Build-Conflicts-Arch": &n.conflictsArch, "Build-Conflicts-Indep": &n.conflictsIndep,
	}
}

// asPackage returns a package that can be installed exactly when the source can be built. So
// Debian's builders install build dependencies.
func (n *needs) asPackage(source string, packages Packages, architecture string) (*binary, error) {
	depends, conflicts := []string{n.depends}, []string{n.conflicts}
	if packages != Independent {
		depends, conflicts = append(depends, n.dependsArch), append(conflicts, n.conflictsArch)
	}
	if packages != Dependent {
		depends, conflicts = append(depends, n.dependsIndep), append(conflicts, n.conflictsIndep)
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
		for _, some := range relations {
			if f.to == &b.depends {
				some = some.preferred()
			}
			words = append(words, some.String())
		}
		*f.to = strings.Join(words, ", ")
	}
	return b, nil
}

// preferred leaves out all but the first package. Debian's builders do so, since the others
// would make a build depend on what else is installed.
func (a alternatives) preferred() alternatives {
	n := 1
	for n < len(a) && a[n].name == a[0].name {
		n++
	}
	return a[:n]
}
