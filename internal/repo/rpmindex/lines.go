package rpmindex

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/crypto/blake2b"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// MaxLine bounds the line of one package in a list, in bytes. That is room for about 150,000 files.
const MaxLine = 16 << 20

// Lines are the entries of one package in the three XML lists of an rpm index: primary,
// filelists and other. Each entry is one line, and is stored without its line end.
type Lines [len(lists)]string

// ID identifies the exact bytes of the lines.
func (l Lines) ID() repoindex.TextID {
	return blake2b.Sum256([]byte(strings.Join(l[:], "\n")))
}

// Lines returns the entries of p in the three lists, for a package stored at location.
// It returns an error if the lists cannot represent the package's header faithfully.
func (p *Package) Lines(location pkgname.RPMPath) (Lines, error) {
	if err := p.checkIdentity(); err != nil {
		return Lines{}, err
	}
	if !pkgname.IsRPMFileName(location.FileName) {
		return Lines{}, fmt.Errorf("%.300q cannot be the name of a package in a repository", location.FileName)
	}
	var primary, filelists, other line
	// Write filelists first. Many files can share one long directory name, so the paths may
	// be far larger than the header. If they fit into filelists, it is affordable to scan
	// them all for the primary list.
	p.writeFiles(&filelists)
	if filelists.err != nil {
		return Lines{}, filelists.err
	}
	p.writePrimary(&primary, location)

	// The list "other" is meant for change logs, which are left out.
	p.writePackageStart(&other)
	other.markup("</package>")

	var lines Lines
	for i, l := range []*line{&primary, &filelists, &other} {
		if l.err != nil {
			return Lines{}, l.err
		}
		lines[i] = l.String()
	}
	return lines, nil
}

func (p *Package) checkIdentity() error {
	for _, field := range []struct{ what, value string }{
		{"name", p.Name}, {"version", p.Version}, {"release", p.Release}, {"architecture", p.Architecture},
	} {
		if !isWord(field.value) {
			return fmt.Errorf("its %s %.80q must be 1 to %d ASCII letters, digits and @._+~^-", field.what, field.value, maxWord)
		}
	}
	// Clients join version and release with a hyphen, and split them at the last hyphen.
	if strings.Contains(p.Release, "-") {
		return fmt.Errorf("its release %.80q contains a hyphen", p.Release)
	}
	return nil
}

// writePrimary writes p's line of the primary list. The line begins with the fields that
// [Lines.Entry] reads.
func (p *Package) writePrimary(l *line, location pkgname.RPMPath) {
	l.markup(`<package type="rpm"><name>`, p.Name, "</name><arch>", p.Architecture, "</arch>")
	p.writeVersion(l)
	l.markup(`<checksum type="sha256" pkgid="YES">`, p.SHA256.String(), "</checksum>")
	l.markup(`<location href="`, location.String(), `"/>`)
	l.markupf(`<size package="%d" installed="%d"/>`, p.Size, p.InstalledSize)
	// The time of the file is the time of the build, so that the line follows from the package alone.
	l.markupf(`<time file="%d" build="%[1]d"/>`, p.BuildTime)
	l.prose("summary", p.Summary)
	l.prose("description", p.Description)
	l.prose("packager", p.Packager)
	l.prose("url", p.URL)

	l.markup("<format>")
	l.element("rpm:sourcerpm", p.SourceRPM)
	l.prose("rpm:license", p.License)
	l.element("rpm:vendor", p.Vendor) // Clients compare vendors, so no character may be replaced.
	l.prose("rpm:group", p.Group)
	l.prose("rpm:buildhost", p.BuildHost)
	l.markupf(`<rpm:header-range start="%d" end="%d"/>`, p.HeaderStart, p.HeaderEnd)
	for i, relations := range p.Relations {
		writeRelations(l, RelationKinds[i], relations)
	}
	for _, f := range p.Files {
		if f.isPrimary() {
			f.write(l)
		}
	}
	l.markup("</format></package>")
}

func (p *Package) writeFiles(l *line) {
	p.writePackageStart(l)
	for _, f := range p.Files {
		f.write(l)
	}
	l.markup("</package>")
}

func (p *Package) writeVersion(l *line) {
	l.markupf(`<version epoch="%d" ver="%s" rel="%s"/>`, p.Epoch, p.Version, p.Release)
}

// writePackageStart writes the beginning of p's line in the list filelists or other.
// Clients match the line to its package by the digest.
func (p *Package) writePackageStart(l *line) {
	l.markup(`<package pkgid="`, p.SHA256.String(), `" name="`, p.Name, `" arch="`, p.Architecture, `">`)
	p.writeVersion(l)
}

func writeRelations(l *line, kind string, relations []Relation) {
	if len(relations) == 0 {
		return
	}
	l.markup("<rpm:", kind, ">")
	for _, r := range relations {
		r.write(l)
	}
	l.markup("</rpm:", kind, ">")
}

func (r Relation) write(l *line) {
	l.markup("<rpm:entry")
	l.attribute("name", r.Name)
	if r.Comparison != "" && r.Version != "" {
		epoch, version, release := splitRelationVersion(r.Version)
		l.attribute("flags", r.Comparison)
		l.attribute("epoch", epoch)
		l.attribute("ver", version)
		if release != "" {
			l.attribute("rel", release)
		}
	}
	if r.IsPre {
		l.markup(` pre="1"`)
	}
	l.markup("/>")
}

// splitRelationVersion splits the version in a relation, which may be any text, into its
// parts. A missing epoch becomes "0". Clients join the parts again.
func splitRelationVersion(text string) (epoch, version, release string) {
	epoch, rest, hasColon := strings.Cut(text, ":")
	if _, err := strconv.ParseUint(epoch, 10, 32); err != nil || !hasColon {
		epoch = "0"
		rest = text
	}
	hyphen := strings.LastIndexByte(rest, '-')
	if hyphen < 0 {
		return epoch, rest, ""
	}
	return epoch, rest[:hyphen], rest[hyphen+1:]
}

// isPrimary reports whether f is also listed in the primary list, which may be the only
// list that clients read to resolve a dependency on a path. It includes all absolute paths
// outside /usr, because vendors also depend on paths in /opt. Within /usr, it includes the
// paths with "bin/" and /usr/lib/sendmail, on which distributions depend.
func (f File) isPrimary() bool {
	if !strings.HasPrefix(f.Directory, "/usr/") {
		return strings.HasPrefix(f.Directory, "/")
	}
	return strings.Contains(f.Directory, "bin/") || f.Directory == "/usr/lib/" && f.Name == "sendmail"
}

func (f File) write(l *line) {
	l.markup("<file")
	if f.Type != "" {
		l.attribute("type", f.Type)
	}
	l.markup(">")
	l.text("path", f.Directory)
	l.text("path", f.Name)
	l.markup("</file>")
}
