package theft

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/bus"
)

// Packages are the packages of an index whose quorum needed a stolen key, by their paths. No index may
// list them, whatever its rule, and even if they are exempt.
type Packages map[string]Cause

// RefuseIn returns a verdict that also refuses the packages. The verdict may already refuse some of them.
func (stolen Packages) RefuseIn(v bus.IndexVerdict) bus.IndexVerdict {
	for _, path := range slices.Sorted(maps.Keys(stolen)) {
		isAbout := func(line string) bool { return strings.HasPrefix(line, path+": ") }
		problem := attest.CleanReason(path + ": " + stolen[path].Refusal())
		if i := slices.IndexFunc(v.Problems, isAbout); i >= 0 {
			v.Problems[i] = problem // the other reason may advise an exemption, which would not help
			continue
		}
		if len(v.Problems) >= coverage.MaxProblems {
			continue // the verdict may count this package already, without naming it
		}
		if slices.ContainsFunc(v.Uncovered, isAbout) {
			v.Uncovered = slices.DeleteFunc(v.Uncovered, isAbout)
		} else {
			v.Covered = max(0, v.Covered-1)
		}
		v.Refused++
		v.Problems = append(v.Problems, problem)
	}
	v.Refused = min(max(v.Refused, len(stolen)), v.Packages)
	v.Covered = min(v.Covered, v.Packages-v.Refused)
	return v
}

// CheckDecided refuses a decided index that lists any of the packages.
func (stolen Packages) CheckDecided() error {
	if len(stolen) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(stolen)))
	return fmt.Errorf("since the index was decided, %d packages may not be listed any more, the first is %s: %s",
		len(stolen), first, stolen[first].Refusal())
}
