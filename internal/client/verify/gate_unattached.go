package verify

import (
	"iter"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// Unattached yields the path of each verified file that does not contain its signature yet,
// together with the path of the file's evidence. dir is the directory that was verified.
func (g *Gate) Unattached(dir string) iter.Seq2[string, string] {
	return func(yield func(file, evidencePath string) bool) {
		for _, f := range g.Files {
			if f.Kind != KindArtifact || !f.Verified || f.Attached != "" {
				continue
			}
			r := g.releaseWithID(f.Release)
			if derive.HasSignatureFor(r.report, f.Artifact.Name) && !yield(filepath.Join(dir, f.name), filepath.Join(dir, r.file.name)) {
				return
			}
		}
	}
}

// UnsignableRPMs yields the path of each verified rpm package whose release has no signature for its
// header, together with the report on that release. dir is the directory that was verified.
func (g *Gate) UnsignableRPMs(dir string) iter.Seq2[string, *evidence.Report] {
	return func(yield func(string, *evidence.Report) bool) {
		for _, f := range g.Files {
			if f.Kind != KindArtifact || !f.Verified {
				continue
			}
			if f.Artifact.Kind != packaging.RPM && f.Artifact.Kind != packaging.SourceRPM {
				continue
			}
			report := g.releaseWithID(f.Release).report
			if !derive.HasSignatureFor(report, f.Artifact.Name) && !yield(filepath.Join(dir, f.name), report) {
				return
			}
		}
	}
}

// releaseWithID returns the release of a verified file.
func (g *Gate) releaseWithID(id attest.Digest) *GateRelease {
	return g.Releases[slices.IndexFunc(g.Releases, func(r *GateRelease) bool { return r.Release == id })]
}
