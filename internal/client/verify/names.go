package verify

import (
	"net/url"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// DecidedName returns the name that the release's decision uses for the file that users get
// as publishedName, or "" if the release has no such file.
//
// The two names can differ. A decision may qualify the short name that the build gave a
// file, as in hello@1.2@amd64@SHA256SUMS, and GitHub changes some characters in the names
// of release assets.
func DecidedName(report *evidence.Report, publishedName string) string {
	return findName(report.Decision.Artifacts, func(a attest.Agreed) string { return a.Name }, publishedName)
}

// findName returns the name of the element of set that users get as publishedName, or "".
// It compares the short names first, and then the [AssetName] of each file, which counts
// only if exactly one file has it. It skips derived values, such as rpm headers, because
// they are not files.
func findName[T any](set []T, nameOf func(T) string, publishedName string) string {
	for _, a := range set {
		if name := nameOf(a); !attest.IsDerived(name) && artifactname.Short(name) == publishedName {
			return name
		}
	}
	var found []string
	for _, a := range set {
		if name := nameOf(a); !attest.IsDerived(name) && AssetName(name) == publishedName {
			found = append(found, name)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// notInAssets matches a run of characters that GitHub replaces with one dot in the name of
// a release asset, such as the tilde in hello-1.2~rc1-1.noarch.rpm.
var notInAssets = regexp.MustCompile(`[^\w+@-]+`)

// AssetName returns the name that a file gets as an asset of a GitHub release: its short
// name, with a dot for each run of characters that GitHub replaces.
func AssetName(name string) string {
	return notInAssets.ReplaceAllString(artifactname.Short(name), ".")
}

// ArchiveName converts the name under which apt saves a package to the package's name in
// the archive. apt adds the epoch of the version, and escapes some characters as in a URL:
// hello_1%3a2.0-1_all.deb.
func ArchiveName(base string) string {
	name, err := url.PathUnescape(base)
	if err != nil {
		return base
	}
	return epochInName.ReplaceAllString(name, "_")
}

var epochInName = regexp.MustCompile(`_[0-9]+:`)

// nameOfFile returns the name under which to verify the file at path: its base name, or its
// [ArchiveName] if the release has only that name. For a pipe it returns "", which matches
// any name.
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

func hasArtifact(report *evidence.Report, publishedName string) bool {
	return DecidedName(report, publishedName) != ""
}
