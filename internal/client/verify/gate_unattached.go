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

// Unattached yields the verified rpm packages and EFI programs whose release provides for
// an embedded signature, but that do not contain one yet. It yields the path of each file
// together with the path of its evidence. dir is the directory that was verified.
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

// UnsignableRPMs yields the verified rpm packages that cannot get an embedded signature,
// because the decision of their release does not list their header. It yields the path of
// each package together with the report on its release. dir is the directory that was
// verified.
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

// releaseWithID returns the release in g with this id, which must exist.
func (g *Gate) releaseWithID(id attest.Digest) *GateRelease {
	return g.Releases[slices.IndexFunc(g.Releases, func(r *GateRelease) bool { return r.Release == id })]
}
