package translog

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Package is a file that the log has a decision to sign (a decided file), and that a
// repository index can list. The follower does not see the file's content, so it derives
// the name, version and architecture from the file's name and its release.
type Package struct {
	SHA256 attest.Digest
	Suite  string // in which it was decided
	Kind   string // [packaging.Deb], [packaging.Pacman] or [packaging.RPM]
	Name   string // ends with .src for a source rpm
	// Version is the version in the file name. If a package was built from a Git tag and
	// its file name has an unusual form, it is derived from the tag instead. The file names
	// of Debian packages omit the epoch, so they get the epoch of the release's version.
	// The version of an rpm has no epoch.
	Version string
	// Architecture is empty for a package built from a Git tag, because its file name may
	// spell the architecture differently than an index.
	Architecture string
}

// decidedPackages holds the decided packages, indexed by content and by name.
type decidedPackages struct {
	all    []packageState
	byFile map[attest.Key]uint32 // the position in all of the first package with this content
	byName map[uint32][]uint32   // the positions in all, by interned package name
}

// packageState is the compact form of a [Package]. file is a position in
// followerState.files, and the other fields are positions in followerState.interned.
type packageState struct{ file, suite, kind, name, version, architecture uint32 }

func newDecidedPackages() decidedPackages {
	return decidedPackages{byFile: map[attest.Key]uint32{}, byName: map[uint32][]uint32{}}
}

// DecidedPackage returns the package from the first decision that contains file as a
// package, or false if there is none.
func (f *Follower) DecidedPackage(file attest.Key) (Package, bool) {
	position, known := f.state.packages.byFile[file]
	if !known {
		return Package{}, false
	}
	return f.state.packageAt(position), true
}

// DecidedPackages returns the decided files of the packages called name, in all suites. A
// file appears once for each decision that contains it.
func (f *Follower) DecidedPackages(name string) []Package {
	nameIndex, known := f.state.internedIndex[name]
	if !known {
		return nil
	}
	var packages []Package
	for _, position := range f.state.packages.byName[nameIndex] {
		packages = append(packages, f.state.packageAt(position))
	}
	return packages
}

// DecidedVersion returns the version of [Follower.DecidedPackage], or "" if there is no such package.
func (f *Follower) DecidedVersion(file attest.Key) string {
	p, _ := f.DecidedPackage(file)
	return p.Version
}

func (x *followerState) packageAt(position uint32) Package {
	p := x.packages.all[position]
	return Package{
		SHA256: x.files[p.file], Suite: x.interned[p.suite], Kind: x.interned[p.kind],
		Name: x.interned[p.name], Version: x.interned[p.version], Architecture: x.interned[p.architecture],
	}
}

// learnPackage records a decided file if it is a package that a repository index can list.
// file is its position in x.files.
func (x *followerState) learnPackage(r *releaseState, fileName string, file uint32) {
	p, isPackage := x.describePackage(r, fileName)
	if !isPackage {
		return
	}
	position := uint32(len(x.packages.all))
	name := x.intern(p.Name)
	x.packages.all = append(x.packages.all, packageState{
		file: file, suite: r.suite, kind: x.intern(p.Kind),
		name: name, version: x.intern(p.Version), architecture: x.intern(p.Architecture),
	})
	x.packages.byName[name] = append(x.packages.byName[name], position)
	key := attest.KeyOf(x.files[file])
	if _, known := x.packages.byFile[key]; !known {
		x.packages.byFile[key] = position
	}
}

// conventionalVersion matches a conventional package version, which begins with a digit. It does
// not match the version fields of names such as hello_v1.2_amd64.deb and
// hello-1.2-linux-amd64.pkg.tar.zst.
var conventionalVersion = regexp.MustCompile(`\A[0-9]([^-]*|.*-[0-9][^-]*)\z`)

// describePackage derives a package's name, version and architecture from fileName, a file
// of release r. It returns false if the file is not a package that a repository index can
// list.
//
// Normally the file name must have the usual form of its kind, such as
// hello_2.10-3_amd64.deb. A release from a Git tag may name its packages freely. If such a
// name has no conventional version, the version comes from the tag, and the package name
// is guessed.
func (x *followerState) describePackage(r *releaseState, fileName string) (packaging.FileName, bool) {
	p, hasUsualForm := packaging.ParseFileName(fileName)
	if p.Kind != packaging.Deb && p.Kind != packaging.Pacman && p.Kind != packaging.RPM {
		return p, false
	}
	sourceVersion := x.interned[r.sourceVersion]
	fromTag := x.interned[r.tag] != ""
	if !fromTag && !hasUsualForm {
		return p, false
	}
	if p.Kind == packaging.RPM {
		p.Name = pkgname.ListedRPMName(p.Name, p.Architecture)
	}
	if fromTag {
		p.Architecture = ""
	}
	if fromTag && (!hasUsualForm || !conventionalVersion.MatchString(p.Version)) {
		p.Version = pkgname.VersionFromTag(p.Kind, sourceVersion)
		p.Name = nameOfTagPackage(fileName, p.Kind, x.interned[r.source], sourceVersion)
	}
	// The file name of a Debian package leaves out the epoch, so the package gets its release's epoch.
	epoch, _, _ := packaging.SplitVersion(sourceVersion)
	if epoch != "" && p.Kind == packaging.Deb {
		p.Version = epoch + ":" + p.Version
	}
	return p, true
}

// nameOfTagPackage returns the package name for a file that was built from a Git tag and
// whose name has an unusual form. tagged is the tag's version. It falls back to source.
func nameOfTagPackage(fileName, kind, source, tagged string) string {
	// An index can list a deb with _ in its name only under this name.
	if name := pkgname.NameBeforeVersion(fileName); kind == packaging.Deb && strings.Contains(name, "_") {
		return name
	}
	if guessed, ok := pkgname.Guess(fileName, kind, tagged); ok {
		return guessed.Name
	}
	return source
}
