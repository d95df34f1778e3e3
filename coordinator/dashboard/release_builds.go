package dashboard

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// Build is a group of rebuilders that built exactly the same files.
type Build struct {
	Letter     string        `json:"letter"` // A is the agreed build, if there is one
	Set        attest.Digest `json:"set"`
	Agreed     bool          `json:"agreed"`
	Rebuilders []string      `json:"rebuilders"`
}

// groupBuilds groups votes with the same artifact set, gives each group a letter, and sets
// the Build field of votes. The agreed build comes first, followed by the others in
// descending number of rebuilders.
func groupBuilds(votes []Vote) []Build {
	var builds []Build
	for _, v := range votes {
		if v.Set.IsZero() {
			continue
		}
		i := slices.IndexFunc(builds, func(b Build) bool { return b.Set == v.Set })
		if i < 0 {
			i, builds = len(builds), append(builds, Build{Set: v.Set, Agreed: v.View == policy.ViewAgrees})
		}
		builds[i].Rebuilders = append(builds[i].Rebuilders, v.Rebuilder)
	}
	slices.SortStableFunc(builds, func(a, b Build) int {
		if a.Agreed != b.Agreed {
			if a.Agreed {
				return -1
			}
			return 1
		}
		return len(b.Rebuilders) - len(a.Rebuilders)
	})
	for i := range builds {
		builds[i].Letter = coordinator.Letter(i)
		for v := range votes {
			if votes[v].Set == builds[i].Set {
				votes[v].Build = builds[i].Letter
			}
		}
	}
	return builds
}

// Doing is a rebuilder's activity on a release that it has not answered yet.
type Doing string

// The activities of a rebuilder. The value is empty if no heartbeat of the rebuilder is
// known, as with older versions.
const (
	DoingBuilds Doing = "building"
	DoingQueued Doing = "queued"
)

// addActivity sets the Now field of the pending votes on release.
func addActivity(release attest.Digest, votes []Vote, work map[string]coordinator.WorkView) {
	for i := range votes {
		if votes[i].View == policy.ViewPending {
			votes[i].Now = doingOf(release, votes[i].Rebuilder, work)
		}
	}
}

// doingOf returns the activity of rebuilder on release, or "" if work has no heartbeat of
// it.
func doingOf(release attest.Digest, rebuilder string, work map[string]coordinator.WorkView) Doing {
	switch w, known := work[rebuilder]; {
	case !known:
		return ""
	case slices.Contains(w.Building, release):
		return DoingBuilds
	}
	return DoingQueued
}

// lookOfVote returns how the answer of a rebuilder is shown. A failed download is named, because
// its cause is often not the rebuilder's machine.
func lookOfVote(v Vote) look {
	switch {
	case v.View == policy.ViewInfraError && v.Cause == attest.CauseDownload:
		return look{"gap", "download failed", "calm"}
	case v.Now == DoingBuilds:
		return look{"box", "building now", "near"}
	case v.Now == DoingQueued:
		return look{"clock", "queued", "calm"}
	}
	return lookOfView(v.View)
}

// lookOfVoteIn returns how v is shown on the page of r. If r has ended, a pending vote is
// shown as "no answer".
func lookOfVoteIn(r Release, v Vote) look {
	if v.View == policy.ViewPending && !r.Ended.IsZero() {
		return look{"gap", "no answer", "calm"}
	}
	if v.View == policy.ViewAgrees && hasOneBuild(r) {
		return lookOfOnlyBuild
	}
	// The rebuilders all built the same files, which differ only from the publisher's claim
	// (the digests of its own build). "Different files" would suggest that they differ from
	// one another.
	if v.View == policy.ViewDiffers && r.Claimed && len(r.Builds) == 1 {
		return look{"unequal", "not the publisher's files", "notice"}
	}
	return lookOfVote(v)
}

// lookOfOnlyBuild is shown instead of "same files" if there is no second build to compare
// with.
var lookOfOnlyBuild = look{"box", "built", "calm"}

// lookOfCellIn returns how a built file is shown on the page of a release.
func lookOfCellIn(r Release, c Cell) look {
	if c.View == policy.ViewAgrees && hasOneBuild(r) {
		c.View = viewBuilt
	}
	return lookOfCell(c)
}

// hasOneBuild reports whether exactly one rebuilder built files for the release, and the
// publisher claimed none.
func hasOneBuild(r Release) bool {
	return !r.Claimed && len(r.Builds) == 1 && len(r.Builds[0].Rebuilders) == 1
}

func operatorsOfVotes(votes []Vote) reason.Operators {
	operators := reason.Operators{}
	for _, v := range votes {
		operators[v.Rebuilder] = v.Operator
	}
	return operators
}

// absenceOf returns a phrase that completes "no process of", such as "alpha, beta is
// running". It names the operators of the rebuilders in r.Absent, which are not online. See
// [coordinator.Absence].
func absenceOf(r Release, work map[string]coordinator.WorkView, now attest.Time) string {
	operators := operatorsOfVotes(r.Votes)
	byOperator := map[string]coordinator.WorkView{}
	for _, rebuilder := range r.Absent {
		byOperator[operators.Name(rebuilder)] = work[rebuilder]
	}
	return coordinator.Absence(operators.Names(r.Absent), byOperator, now)
}

// pendingRebuilders returns the names of the rebuilders that have not answered.
func pendingRebuilders(votes []Vote) []string {
	var names []string
	for _, v := range votes {
		if v.View == policy.ViewPending {
			names = append(names, v.Rebuilder)
		}
	}
	return names
}

// AskedFile describes the file that a visitor looked up by its digest, and its role in the
// release.
type AskedFile struct {
	Name   string        `json:"name"`
	SHA256 attest.Digest `json:"sha256"`
	Agreed bool          `json:"agreed"`
	By     []string      `json:"by,omitzero"` // rebuilders that built it; set only if it is not Agreed
	// OnlyPublished is true if the file is from the publisher's own build, and no rebuilder
	// built it.
	OnlyPublished bool `json:"onlyPublished,omitzero"`
}

// askedFile returns the file that the parameter "file" of r names. sets holds the
// rebuilders' files by set digest, and claimFiles holds the files of the publisher's
// claim. It returns nil if the parameter is absent, the release's digests are still
// secret, or the release has no such file.
func askedFile(r *http.Request, v *coordinator.View, sets map[attest.Digest]attest.Artifacts, claimFiles attest.Artifacts) (*AskedFile, error) {
	text := r.URL.Query().Get("file")
	if text == "" || !v.Disclosed {
		return nil, nil //nolint:nilnil // nobody asked
	}
	digest, err := readDigest(text)
	if err != nil {
		return nil, badRequest("The file is named by its SHA-256, 64 hexadecimal digits.")
	}
	for _, a := range v.Artifacts {
		if a.SHA256 == digest {
			return &AskedFile{Name: a.Name, SHA256: digest, Agreed: true}, nil
		}
	}
	var asked *AskedFile
	for _, vote := range v.Votes {
		for _, a := range sets[vote.Set].Files() {
			if a.SHA256 != digest {
				continue
			}
			if asked == nil {
				asked = &AskedFile{Name: a.Name, SHA256: digest}
			}
			asked.By = append(asked.By, vote.Rebuilder)
		}
	}
	if asked != nil {
		return asked, nil
	}
	for _, a := range claimFiles {
		if a.SHA256 == digest {
			return &AskedFile{Name: a.Name, SHA256: digest, OnlyPublished: true}, nil
		}
	}
	return nil, nil //nolint:nilnil // it is not in the release
}

// Example returns the file that the commands on the page are about: the one with the name
// of the file that somebody looked up, or else the first. r must have at least one
// artifact.
func (r Release) Example() Artifact {
	for _, a := range r.Artifacts {
		if r.Asked != nil && a.Name == r.Asked.Name {
			return a
		}
	}
	return r.Artifacts[0]
}

// Wait is a bar that shows how long a rebuilder took to answer, or has taken so far. Width
// is its percentage of the longest bar.
type Wait struct {
	Rebuilder string
	Answered  bool
	Took      policy.Seconds
	Width     int // 1 to 100
}

// Waits returns a bar for each rebuilder, for the time from the opening to its answer.
// Without an answer, the bar lasts until the release was decided or ended, or else until
// now.
func (r Release) Waits(now attest.Time) []Wait {
	var waits []Wait
	longest := policy.Seconds(1)
	end := now
	if !r.Ended.IsZero() || !r.Decided.IsZero() {
		end = max(r.Ended, r.Decided)
	}
	for _, v := range r.Votes {
		w := Wait{Rebuilder: v.Rebuilder, Answered: !v.At.IsZero(), Took: policy.Seconds(end - min(end, r.Opened))}
		if w.Answered {
			w.Took = policy.Seconds(v.At - min(v.At, r.Opened))
		}
		longest = max(longest, w.Took)
		waits = append(waits, w)
	}
	const whole = 100
	for i := range waits {
		waits[i].Width = max(1, int(whole*waits[i].Took/longest))
	}
	return waits
}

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
