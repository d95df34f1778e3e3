package artifactname

import (
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Package returns the package that a file name in the log indicates, so that users can
// search for the file by package. version is the version of the file's release. It returns
// false if the name indicates no package, as for a qualified name such as
// hello@1.2@amd64@SHA256SUMS.
func Package(name, version string) (packaging.FileName, bool) {
	if IsQualified(name) {
		return packaging.FileName{}, false
	}
	parsed, isConventional := packaging.ParseFileName(name)
	// Some names that goreleaser writes merely resemble the conventional form.
	// ParseFileName then mistakes the v of the tag, or the word linux, for a part of the
	// version.
	misread := parsed.Version == "v"+version || strings.HasSuffix(parsed.Version, "-linux")
	if !isConventional || misread {
		if p, ok := pkgname.Guess(name, parsed.Kind, version); ok {
			return packaging.FileName{Kind: p.Kind, Name: p.Name, Version: p.Version, Architecture: p.Architecture}, true
		}
	}
	parsed.Version = packaging.FullVersion(parsed.Version, version)
	return parsed, isConventional
}
