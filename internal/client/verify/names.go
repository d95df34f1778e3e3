package verify

import (
	"net/url"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// DecidedName returns the name in a release of the file that is published under a name, or "" if
// it has no such file.
func DecidedName(report *evidence.Report, published string) string {
	return findName(report.Decision.Artifacts, func(a attest.Agreed) string { return a.Name }, published)
}

// findName returns the decided name of the member of a set that is published under a name. It compares the
// short names first. Then it compares the names that GitHub gives to assets, where only one file may match.
func findName[T any](set []T, nameOf func(T) string, published string) string {
	for _, a := range set {
		if name := nameOf(a); !attest.IsDerived(name) && outputname.Short(name) == published {
			return name
		}
	}
	var found []string
	for _, a := range set {
		if name := nameOf(a); !attest.IsDerived(name) && AssetName(name) == published {
			found = append(found, name)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// notInAssets matches what GitHub turns into one dot in the name of a release's asset, such as the
// tilde of hello-1.2~rc1-1.noarch.rpm.
var notInAssets = regexp.MustCompile(`[^\w+@-]+`)

// AssetName returns the short name of a file, with a dot for the characters that a release on GitHub replaces.
func AssetName(name string) string { return notInAssets.ReplaceAllString(outputname.Short(name), ".") }

// ArchiveName returns the name that a package has in an archive. apt saves it with the epoch of
// the version, and escapes some characters as in a URL: hello_1%3a2.0-1_all.deb.
func ArchiveName(base string) string {
	name, err := url.PathUnescape(base)
	if err != nil {
		return base
	}
	return epochInName.ReplaceAllString(name, "_")
}

var epochInName = regexp.MustCompile(`_[0-9]+:`)

// nameOfFile returns the name to verify a file under: its own, or its [ArchiveName] if only
// that was decided. A pipe has no name.
func nameOfFile(report *evidence.Report, path string) string {
	if userfile.IsPiped(path) {
		return ""
	}
	base := filepath.Base(path)
	if name := ArchiveName(base); !hasArtifact(report, base) && hasArtifact(report, name) {
		return name
	}
	return base
}

func hasArtifact(report *evidence.Report, published string) bool {
	return DecidedName(report, published) != ""
}
