package scaffold

import (
	"regexp"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/source/project"
)

// makesDeb matches a line of a build file that names a .deb file, or makes a deb with nfpm
// or packScript.
var makesDeb = regexp.MustCompile(`(?m)^[^#\n]*(\.|-p |--packager[ =]|[/-]pack .* )deb\b`)

// ReviewPackageName returns warnings if the project's build file seems to make debs, and
// name, under which the project is released, would keep them out of a signed apt index. It
// checks a sample deb of that name, so it needs no built files.
func (s Source) ReviewPackageName(name string) []string {
	if !makesDeb.MatchString((&tree{Source: s}).text(project.FileName)) {
		return nil
	}
	sample := packaging.Description{Kind: packaging.Deb, Name: name, Version: "1", Architecture: "all", Source: name, SourceVersion: "1"}
	// The argument true states that the release is built from a Git tag.
	return repodir.PreviewPackages([]repodir.PackageFile{{Description: sample, Ending: ".deb"}}, true).Warnings
}
