package localbuild

import (
	"os"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// review returns the problems with the release that can be detected in the source tree.
func (m *machine) review(g *recipe.Git, src *source) []scaffold.Finding {
	s := scaffold.SourceOf(g.Checked)
	s.Version = g.Version
	if src.guessedVersion {
		// A guessed version is no basis for warnings about the version.
		s.Version = ""
	}
	return scaffold.Review(s, g.Summary(), m.Target.ProjectDir())
}

// inspect returns the findings about the built files in dir, whose build ended at finished.
// The findings about the source tree come first. They are left out if the files are built
// for submit --claim, which prints them itself.
func (j *job) inspect(src *source, files attest.Artifacts, dir string, finished time.Time) []scaffold.Finding {
	version := j.work.Version
	if src.guessedVersion {
		version = ""
	}
	var found []scaffold.Finding
	if !j.isForClaim() {
		found = j.findings
	}
	for _, file := range files {
		found = append(found, scaffold.InspectDates(os.DirFS(dir), file.Name, j.committed, finished)...)
		for _, f := range scaffold.Inspect(os.DirFS(dir), file.Name, version) {
			if !slices.Contains(found, f) {
				found = append(found, f)
			}
		}
	}
	return found
}
