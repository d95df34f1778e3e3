package blocked

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// StolenPackages holds the packages of an index whose decision depended on a stolen key. It maps
// the path of each package to that key. No index may list them, even if its rule or an
// exemption allows packages without a decision.
type StolenPackages map[string]Theft

// RefuseIn adds the stolen packages to the refusals of v, the verdict on an index, and
// adjusts its counts. It names at most [coverage.MaxProblems] refused packages, and beyond
// that Refused is a lower bound.
func (stolen StolenPackages) RefuseIn(v *verdict.Verdict) {
	for _, path := range slices.Sorted(maps.Keys(stolen)) {
		problem := verdict.NewProblem(path, stolen[path].Refusal())
		if i := v.Problems.Index(path); i >= 0 {
			v.Problems[i] = problem // the other reason may advise an exemption, which would not help
			continue
		}
		if len(v.Problems) >= coverage.MaxProblems {
			continue // the verdict may count this package already, without naming it
		}
		// The package becomes refused, so it no longer counts as uncovered or covered.
		if i := v.Uncovered.Index(path); i >= 0 {
			v.Uncovered = slices.Delete(v.Uncovered, i, i+1)
		} else {
			v.Covered = max(0, v.Covered-1)
		}
		v.Refused++
		v.Problems = append(v.Problems, problem)
	}
	// Account for the packages that did not fit into v.Problems, and keep the counts within
	// v.Packages.
	v.Refused = min(max(v.Refused, len(stolen)), v.Packages)
	v.Covered = min(v.Covered, v.Packages-v.Refused)
}

// CheckDecided returns an error if stolen is not empty. It is for an index that the signer
// has already decided to sign, and that [StolenPackages.RefuseIn] therefore no longer affects.
func (stolen StolenPackages) CheckDecided() error {
	if len(stolen) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(stolen)))
	return fmt.Errorf("since the index was decided, %d packages may not be listed any more, the first is %s: %s",
		len(stolen), first, stolen[first].Refusal())
}
