package coverage

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// tagHistory is a [History] that knows which files were built from Git tags. With any other History, the
// index entries of these files must follow the same rules as the entries of a distribution's packages.
type tagHistory interface {
	DecidedFromTag(suite, name string) bool
}

// contradiction says how an entry differs from what was decided about its file, "" if it does not.
func (e *evaluation) contradiction(p *listed, suite string) string {
	file := p.file()
	source, version := e.log.DecidedSource(suite, file)
	entry := p.called.split()
	entry.Kind = e.versions.format.PackageKind
	named := !p.otherName
	built := version == "" || source == entry.Source && version == entry.SourceVersion
	if log, ok := e.log.(tagHistory); ok && log.DecidedFromTag(suite, file) {
		named = fitsNameFromTag(file, entry, named)
		built = entry.IsOfSource(source) && (version == entry.SourceVersion || entry.IsOfVersion(version))
	}
	switch {
	case !named:
		return otherName
	case !built:
		return fmt.Sprintf("the index gives it the source %s %s, but it was built from %s %s", entry.Source, entry.SourceVersion, source, version)
	}
	return ""
}

// fitsNameFromTag reports whether the name of a file that was built from a Git tag confirms its entry.
// fitsUsualName says whether the name does so in the form that distributions use.
func fitsNameFromTag(file string, entry tagpackage.Package, fitsUsualName bool) bool {
	if entry.Version == entry.SourceVersion {
		_, hasVersion := entry.FitsName(file)
		return fitsUsualName || hasVersion
	}
	// Otherwise hello_v1.2_amd64.deb could be listed as version v1.2, which is higher than any number.
	afterEpoch := entry.Version[strings.Index(entry.Version, ":")+1:]
	beginsWithDigit := strings.IndexAny(afterEpoch, "0123456789") == 0
	return fitsUsualName && beginsWithDigit
}
