package rpmindex

import (
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Package holds the metadata that an rpm index lists about a package. All of it comes from
// the package's header, except for the fields that describe the file.
type Package struct {
	Name, Version, Release string
	Epoch                  uint32
	Architecture           string // src for a source rpm
	SourceRPM              string // usually the name of a file; empty for a source rpm

	Summary, Description, Packager, URL string
	License, Vendor, Group, BuildHost   string
	BuildTime, InstalledSize            uint64

	Relations [len(RelationKinds)][]Relation
	Files     []File

	// These fields describe the file that clients download. HeaderStart and HeaderEnd are
	// the byte offsets of the header in it.
	SHA256                 attest.Digest
	Size                   int64
	HeaderStart, HeaderEnd int64
}

// RelationKinds are the names of the XML elements for the kinds of dependency, in the order
// of [Package].Relations.
var RelationKinds = [...]string{"provides", "requires", "conflicts", "obsoletes", "suggests", "enhances", "recommends", "supplements"}

// Relation is one dependency of any kind.
type Relation struct {
	Name       string // a capability, a path, or a boolean expression in parentheses
	Comparison string // LT, GT, EQ, LE or GE; empty if any version will do
	Version    string // [epoch:]version[-release]
	IsPre      bool   // a script needs it during the installation
}

// File is a path that a package owns. Directory ends with a slash, except in a source rpm.
type File struct {
	Directory, Name string
	Type            string // dir, ghost, or empty for other files
}

// FullVersion returns [epoch:]version-release. It leaves out the epoch 0, as rpm does.
func (p *Package) FullVersion() string {
	version := p.Version + "-" + p.Release
	if p.Epoch == 0 {
		return version
	}
	return strconv.FormatUint(uint64(p.Epoch), 10) + ":" + version
}

// Source returns the name and the version of the source rpm. The version has no epoch. If
// SourceRPM is not the conventional file name of a source rpm, the package counts as its
// own source.
func (p *Package) Source() (name, version string) {
	name, version, ok := pkgname.SplitSourceRPM(p.SourceRPM)
	if !ok || !isWord(name+"-"+version) {
		return p.Name, p.Version + "-" + p.Release
	}
	return name, version
}

// maxWord bounds the name, the version, the release and the architecture of a package, in bytes.
const maxWord = 255

// isWord reports whether text has the length and the characters that a package's name,
// version, release and architecture may have. Such a text needs no escaping in XML.
func isWord(text string) bool {
	isOther := func(r rune) bool {
		isAlphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !isAlphanumeric && !strings.ContainsRune("@._+~^-", r)
	}
	return text != "" && len(text) <= maxWord && !strings.ContainsFunc(text, isOther)
}
