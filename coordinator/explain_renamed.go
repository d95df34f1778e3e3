package coordinator

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/archivediff"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// renameClaimed returns a copy of claimed in which a file whose name no rebuilder built is
// renamed to its likely counterpart in sets. The publisher then gets that counterpart to
// compare. A renamed file loses its digest, because it contradicts the builds even if its
// content is the same.
func renameClaimed(claimed attest.Artifacts, sets map[attest.Digest]attest.Artifacts) attest.Artifacts {
	builtUnclaimed := map[string]bool{}
	for _, set := range sets {
		for _, a := range set.Files() {
			builtUnclaimed[a.Name] = true
		}
	}
	var unbuilt []int
	for i, a := range claimed {
		if !builtUnclaimed[a.Name] {
			unbuilt = append(unbuilt, i)
		}
		delete(builtUnclaimed, a.Name)
	}
	names := slices.Sorted(maps.Keys(builtUnclaimed))
	var shortNames []string
	for _, name := range names {
		shortNames = append(shortNames, outputname.Short(name))
	}
	renamed := slices.Clone(claimed)
	for _, i := range unbuilt[:min(len(unbuilt), maxPairs)] {
		at := archivediff.Counterpart(outputname.Short(claimed[i].Name), nil, shortNames)
		if at >= 0 {
			renamed[i] = attest.Artifact{Name: names[at]}
		}
	}
	return renamed
}
