package dashboard

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/checksums"
)

// fileRank is the place of a file among the files of a release. Visitors look for the packages first.
type fileRank int

const (
	rankPackage fileRank = iota
	rankOther
	rankChecksums
)

// rankOf returns the rank of a file with the given name and artifact kind. Any kind other
// than a plain file or an executable counts as a package.
func rankOf(name, kind string) fileRank {
	switch {
	case kind != packaging.File && kind != packaging.Executable:
		return rankPackage
	case checksums.IsListName(name):
		return rankChecksums
	default:
		return rankOther
	}
}

// sortByRank sorts the names of files in sets by their rank. Names of equal rank keep their order.
func sortByRank(names []string, sets map[attest.Digest]attest.Artifacts) {
	ranks := map[string]fileRank{}
	for _, set := range sets {
		for _, a := range set {
			// Builds can disagree on the kind. Take the maximum, so that the result does
			// not depend on the iteration order.
			ranks[a.Name] = max(ranks[a.Name], rankOf(a.Name, a.Kind))
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
}

// rankedArtifacts returns a copy of artifacts that is sorted by rank.
func rankedArtifacts(artifacts []Artifact) []Artifact {
	return slices.SortedStableFunc(slices.Values(artifacts), func(a, b Artifact) int {
		return cmp.Compare(rankOf(a.Name, a.Kind), rankOf(b.Name, b.Kind))
	})
}
