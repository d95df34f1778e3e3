package dashboard

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

// maxMatrixFiles bounds the artifacts in the vote matrix. Those that differ come first.
const maxMatrixFiles = 10

// Cell is the result of one rebuilder for one artifact.
type Cell struct {
	Name   string        `json:"name"`
	View   policy.View   `json:"view"`            // agrees, differs, absent, or built
	SHA256 attest.Digest `json:"sha256,omitzero"` // zero if absent
}

const (
	// viewAbsent says that a build gave no artifact of that name.
	viewAbsent policy.View = "absent"
	// viewBuilt says that there is nothing to compare a file with: no build counts as
	// agreeing, and the publisher's claim (the digests of its own build) is secret or does
	// not name the file.
	viewBuilt policy.View = "built"
)

// voteMatrix returns the table of who built what: one row for each vote of v, and the
// file names of its columns. more is the number of files beyond maxMatrixFiles that it
// leaves out.
//
// sets holds the files of each distinct build, by the digest of the set, and claimFiles
// holds the files of the publisher's claim. While a release's digests are secret, sets is
// empty, and the rows have no cells.
func voteMatrix(v *coordinator.View, sets map[attest.Digest]attest.Artifacts, claimFiles ...attest.Artifact) (votes []Vote, files []string, more int) {
	votes = []Vote{}
	// Each cell compares a build with the reference: the files of a build that agrees, or
	// else those of the claim. If the reference is complete, a file that it lacks counts
	// as differing.
	reference := digests(claimFiles)
	referenceIsComplete := false
	var builds []map[string]attest.Digest
	for _, vote := range v.Votes {
		votes = append(votes, Vote{
			Rebuilder: vote.Rebuilder, Operator: vote.Operator, View: vote.View, At: vote.At, Statement: vote.Statement, Set: vote.Set, Cause: vote.Cause,
		})
		if built := digests(sets[vote.Set]); len(built) > 0 {
			builds = append(builds, built)
			if vote.View == policy.ViewAgrees {
				reference, referenceIsComplete = built, true
			}
		}
	}
	if len(builds) == 0 {
		return votes, nil, 0
	}
	same, differing := splitByAgreement(builds, digests(claimFiles))
	// Without an agreeing build or a claim, the reference is the files that all builds
	// share.
	if !referenceIsComplete && !v.Claimed {
		for _, name := range same {
			reference[name] = builds[0][name]
		}
		referenceIsComplete = true
	}
	sortByRank(differing, sets)
	sortByRank(same, sets)
	files = append(differing, same...)
	more = max(0, len(files)-maxMatrixFiles)
	files = files[:len(files)-more]
	for i := range votes {
		if built := digests(sets[votes[i].Set]); len(built) > 0 {
			for _, name := range files {
				votes[i].Artifacts = append(votes[i].Artifacts, compareCell(name, built, reference, referenceIsComplete))
			}
		}
	}
	return votes, files, more
}

// splitByAgreement divides the file names in builds and in claimed into two sorted lists.
// A name is in same if every build has it with identical content, and the claim does not
// give it another digest.
func splitByAgreement(builds []map[string]attest.Digest, claimed map[string]attest.Digest) (same, differing []string) {
	// contents counts, by file name and digest, the builds that have each file.
	contents := map[string]map[attest.Digest]int{}
	for name, digest := range claimed {
		contents[name] = map[attest.Digest]int{digest: 0}
	}
	for _, built := range builds {
		for name, digest := range built {
			if contents[name] == nil {
				contents[name] = map[attest.Digest]int{}
			}
			contents[name][digest]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		// The name has a single digest, and every build has that file. A claimed file
		// adds its digest with a count of 0, so a claim that differs makes a second
		// digest.
		if len(contents[name]) == 1 && slices.Contains(slices.Collect(maps.Values(contents[name])), len(builds)) {
			same = append(same, name)
		} else {
			differing = append(differing, name)
		}
	}
	return same, differing
}

// compareCell compares the file name in built with reference. If built has the file and
// reference lacks it, the result is "differs" if referenceIsComplete is true, and otherwise
// [viewBuilt].
func compareCell(name string, built, reference map[string]attest.Digest, referenceIsComplete bool) Cell {
	digest, ok := built[name]
	switch {
	case !ok:
		return Cell{Name: name, View: viewAbsent}
	case reference[name].IsZero() && !referenceIsComplete:
		return Cell{Name: name, View: viewBuilt, SHA256: digest}
	case digest == reference[name]:
		return Cell{Name: name, View: policy.ViewAgrees, SHA256: digest}
	}
	return Cell{Name: name, View: policy.ViewDiffers, SHA256: digest}
}

// fileRow is a file with its result in each group of equal builds.
type fileRow struct {
	Name      string
	Published attest.Digest // zero if no public claim names it
	Cells     []Cell        // in the order of the builds
}

// fileRows returns the vote matrix by file. Rebuilders with equal builds share a column.
func fileRows(r Release) []fileRow {
	published := digests(r.published)
	rows := make([]fileRow, len(r.Columns))
	for i, name := range r.Columns {
		rows[i] = fileRow{Name: name, Published: published[name]}
		for _, b := range r.Builds {
			vote := r.Votes[slices.IndexFunc(r.Votes, func(v Vote) bool { return v.Set == b.Set })]
			cell := Cell{Name: name, View: viewAbsent}
			if i < len(vote.Artifacts) {
				cell = vote.Artifacts[i]
			}
			rows[i].Cells = append(rows[i].Cells, cell)
		}
	}
	return rows
}

// digests returns the SHA-256 of each file in list, by name.
func digests(list attest.Artifacts) map[string]attest.Digest {
	m := make(map[string]attest.Digest, len(list))
	for _, a := range list.Files() {
		m[a.Name] = a.SHA256
	}
	return m
}
