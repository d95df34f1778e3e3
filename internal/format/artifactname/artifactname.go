// Package artifactname maps the name of a built file to its name in votes and in the log, and
// back (docs/spec/git-backend.md, "Names").
//
// Within a suite, a name is permanently bound to one content and one source. So in the
// release of a Git tag, a name that other releases may use too, such as SHA256SUMS, is
// qualified: hello@1.2@amd64@SHA256SUMS. Its last part is the short name, which users see
// and which files on disk have.
package artifactname

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

const separator = "@"

var (
	// qualified matches SOURCE@VERSION@ARCHITECTURE@NAME. Only NAME can contain the separator.
	qualified = regexp.MustCompile(`\A([\w.+-]+)@[\w.+~-]+@[\w-]+@([A-Za-z0-9].*)\z`)
	// afterVersion matches the text that follows a version in a name, unless that text may
	// continue the version. After 1.0, it matches .zip but not .1 or -v2.
	afterVersion = regexp.MustCompile(`\A(\z|[-_.]([A-Za-uw-z]|v[A-Za-z]))`)
	// anyRelease matches a name that begins with some project and a version with a dot.
	anyRelease = regexp.MustCompile(`\A(.+?)[-_]v?[0-9]+\.[0-9]`)
	archive    = regexp.MustCompile(`\.(tar(\.\w+)?|tgz|zip)\z`)
)

// Decided returns the name under which rebuilders vote on the file called name in a release
// for the request q: either name itself or its qualified form. kind is the result of
// [Kind]. The result for the same arguments must never change.
func Decided(q attest.Request, name, kind string) string {
	if !pkgname.FollowsTag(q.Recipe) {
		return name
	}
	if keepsShortName(q, name, kind) || IsQualified(name) {
		return name
	}
	long := strings.Join([]string{q.Source, q.Version, packaging.Architecture(q.Architecture), name}, separator)
	// The qualified name is usable only if it fits into a statement, and if Short recovers
	// name from it.
	if len(long) > attest.MaxArtifactName || Short(long) != name {
		return name
	}
	return long
}

// keepsShortName reports whether name must stay unqualified. That is the case for a plain
// file or executable whose name begins with a project and a version, such as hello-1.0.zip
// (see [namesRelease] and [namesOtherRelease]). It is also the case for a deb, rpm or
// pacman package whose name contains a version, and for all other kinds. Indexes list
// packages under such names.
func keepsShortName(q attest.Request, name, kind string) bool {
	switch kind {
	case packaging.File, packaging.Executable:
		return namesRelease(name, q.Source, q.Version) || namesOtherRelease(name, q.Source, kind)
	case packaging.Deb, packaging.RPM, packaging.Pacman:
		return pkgname.HasVersion(name, q.Source, kind)
	}
	return true
}

// namesRelease reports whether name begins with source followed by the complete version, as
// in hello-1.0.zip.
func namesRelease(name, source, version string) bool {
	for _, between := range []string{"-", "_", "-v", "_v"} {
		rest, ok := strings.CutPrefix(name, source+between+version)
		if ok && afterVersion.MatchString(rest) {
			return true
		}
	}
	return false
}

// namesOtherRelease reports whether name suggests that the file belongs to another version
// or project. Such a name must not be qualified, or hello-1.0.tar.gz could be signed with a
// second content. In a release of hello, the name hello-ubuntu-22.04.zip does not count as
// naming a project hello-ubuntu.
func namesOtherRelease(name, source, kind string) bool {
	m := anyRelease.FindStringSubmatch(name)
	if m == nil {
		return false
	}
	project := m[1]
	if strings.HasPrefix(name, source+"-") || strings.HasPrefix(name, source+"_") {
		return project == source
	}
	// The name does not begin with the source's name. It counts as another project's
	// release only if the file is an executable or an archive.
	return kind == packaging.Executable || archive.MatchString(name)
}

// DecidedSet returns a copy of a sorted set with the names of [Decided]. A derived value
// (one that rebuilders compute from a file, and whose name begins with the file's) is
// renamed together with its file. The order is kept, so the copy may not be sorted.
func DecidedSet(q attest.Request, set attest.Artifacts) attest.Artifacts {
	renamed := make(attest.Artifacts, len(set))
	for i, a := range set {
		name, _ := attest.SplitDerived(a.Name)
		file, _ := set.Find(name)
		a.Name = Decided(q, name, file.Kind) + a.Name[len(name):]
		renamed[i] = a
	}
	return renamed
}

// Split returns the source that a qualified name belongs to, and the short name. For any other name
// it returns "" and that name.
func Split(name string) (source, short string) {
	// Nearly all names in a distribution have no separator, and so need no regular expression.
	if !strings.Contains(name, separator) {
		return "", name
	}
	if m := qualified.FindStringSubmatch(name); m != nil {
		return m[1], m[2]
	}
	return "", name
}

// Short returns the name that the build gave a file. It is the reverse of [Decided].
func Short(name string) string {
	_, short := Split(name)
	return short
}

// Architecture returns the Debian name of the architecture in a qualified name. For any
// other name it returns "".
func Architecture(name string) string {
	if !IsQualified(name) {
		return ""
	}
	return packaging.Architecture(strings.Split(name, separator)[2])
}

// IsQualified reports whether name has the form of a qualified name. A build must not give
// a file such a name.
func IsQualified(name string) bool { return Short(name) != name }

// Matches reports whether name equals decided or its short name.
func Matches(decided, name string) bool { return decided == name || Short(decided) == name }
