package coordinator

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// renameClaimed matches the publisher's claim (the names and digests of its own build) to
// the rebuilders' sets of files, in case the names differ. It returns a copy of claimed. If
// no rebuilder built a file with a claimed name, the copy uses the name of the likely
// counterpart in sets, if there is one, so that the publisher can download the counterpart
// and compare it. At most maxPairs files are considered.
//
// A renamed file has no digest, so that it counts as different from the built file even if
// their content is the same.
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
	// Compare the plain file names, without a prefix such as "hello@1.2@amd64@" that makes
	// a name unique in the log.
	var shortNames []string
	for _, name := range names {
		shortNames = append(shortNames, artifactname.Short(name))
	}
	renamed := slices.Clone(claimed)
	for _, i := range unbuilt[:min(len(unbuilt), maxPairs)] {
		at := builddiff.Counterpart(artifactname.Short(claimed[i].Name), nil, shortNames)
		if at >= 0 {
			renamed[i] = attest.Artifact{Name: names[at]}
		}
	}
	return renamed
}
