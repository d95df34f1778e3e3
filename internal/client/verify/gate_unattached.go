package verify

import (
	"iter"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/format/derive"
)

// Unattached yields the path of each verified file that does not contain its signature yet,
// together with the path of the file's evidence. dir is the directory that was verified.
func (g *Gate) Unattached(dir string) iter.Seq2[string, string] {
	return func(yield func(file, evidence string) bool) {
		for _, f := range g.Files {
			if f.Kind != KindArtifact || !f.Verified || f.Attached != "" {
				continue
			}
			r := g.Releases[slices.IndexFunc(g.Releases, func(r *GateRelease) bool { return r.Release == f.Release })]
			if derive.HasSignatureFor(r.report, f.Artifact.Name) && !yield(filepath.Join(dir, f.name), filepath.Join(dir, r.file.name)) {
				return
			}
		}
	}
}
