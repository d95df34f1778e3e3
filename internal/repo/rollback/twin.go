package rollback

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// mergeIntoMain moves the spans of the apt component twin into the component main. A span
// is a period during which an index listed a file in one component. twin is a second
// component in which reprosign publish lists the same packages as in main, or "" if there
// is none.
//
// A rollback cannot give the two components different files, and either may have the longer
// history, so it treats them as one. Overlapping spans of a file become one span.
func mergeIntoMain(spans []history.Span, twin string) []history.Span {
	if twin == "" {
		return spans
	}
	var merged []history.Span
	latest := map[attest.Digest]int{} // the position of each file's latest span in merged
	byEntered := func(a, b history.Span) int { return cmp.Compare(a.Entered, b.Entered) }
	for _, s := range slices.SortedStableFunc(slices.Values(spans), byEntered) {
		// A component can have a suffix, as in "main/debian-installer".
		if top, _, _ := strings.Cut(s.Component, "/"); top == twin {
			s.Component = repodir.MainComponent + strings.TrimPrefix(s.Component, twin)
		}
		i, isKnown := latest[s.SHA256]
		overlaps := isKnown && merged[i].Component == s.Component && s.Entered <= merged[i].End()
		switch {
		case !overlaps:
			latest[s.SHA256] = len(merged)
			merged = append(merged, s)
		// Extend the earlier span to the end of s.
		case s.End() > merged[i].End():
			s.Entered = merged[i].Entered
			merged[i] = s
		}
	}
	return merged
}
