package publish

import (
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// An apt index that this program writes has the component main. If the publisher chooses
// another component, the index has both, and they list the same packages. That other
// component is called the twin of main.

// withTwinAsMain returns entries without the duplicates in the component twin, so that a
// comparison sees each change once. If no entry is in main, as in another tool's index, it
// moves the twin's entries to main instead.
func withTwinAsMain(entries []repoindex.Entry, twin string) []repoindex.Entry {
	if twin == "" {
		return entries
	}
	hasMain := slices.ContainsFunc(entries, func(e repoindex.Entry) bool { return strings.HasPrefix(e.List, repodir.MainComponent+"/") })
	var kept []repoindex.Entry
	for _, e := range entries {
		list, isInTwin := strings.CutPrefix(e.List, twin+"/")
		if isInTwin && hasMain {
			continue
		}
		if isInTwin {
			e.List = path.Join(repodir.MainComponent, list)
		}
		kept = append(kept, e)
	}
	return kept
}
