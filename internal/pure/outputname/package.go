package outputname

import (
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// Package derives from the name of a decided file the package under which users search for
// it. It returns false if the name indicates no package. version is the version of the
// file's release.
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
		if p, ok := tagpackage.Guess(name, parsed.Kind, version); ok {
			return packaging.FileName{Kind: p.Kind, Name: p.Name, Version: p.Version, Architecture: p.Architecture}, true
		}
	}
	parsed.Version = packaging.FullVersion(parsed.Version, version)
	return parsed, isConventional
}
