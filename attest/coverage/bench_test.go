package coverage_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

// The signer judges each index twice.
func BenchmarkJudge63000Packages(b *testing.B) {
	packages := make([]evidencetest.Package, 63_000)
	for i := range packages {
		packages[i] = evidencetest.Package{Name: fmt.Sprintf("p%05d", i), Version: "1", Content: fmt.Sprint(i), Source: "p"}
	}
	r := newRepository(b, attest.IndexReport)
	r.compareRelations(b, attest.IndexReport)
	_, before := buildListing(b, packages[1:]...)
	_, now := buildListing(b, packages...)
	judge := func(covered int) {
		b.Run(fmt.Sprint(covered, " covered"), func(b *testing.B) {
			for b.Loop() {
				if got := coverage.Judge(nothingStopped{r.follower}, coverage.Question{Suite: evidencetest.Suite, Index: r.rules}, now, before); got.Counts.Covered != covered {
					b.Fatalf("got %+v: %v", got.Counts, got.Uncovered[:1])
				}
			}
		})
	}
	judge(0)
	for some := range slices.Chunk(packages, attest.MaxSet/2) {
		var set attest.Artifacts
		for _, p := range some {
			set = append(set, withRelations(b, p)...)
		}
		r.OpenVersion(b, evidencetest.Suite, "p", "1", 1).Decide(b, r.World, set...)
	}
	r.follow(b)
	judge(len(packages))
}
