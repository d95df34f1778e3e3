package coverage

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// OtherRelations is the beginning of [Problem].Why for an entry whose relations contradict
// the votes on its package. Relations are the fields by which a package manager decides
// what to install, such as dependencies and conflicts. Clients read them from the index, so
// rebuilders vote on the relations in the package, and the index must match.
const OtherRelations = "its relations in the index differ from those in the package"

// compareRelations compares p's relations with the votes and with earlier, and returns the
// updated status s. earlier is the same file in the last signed index, or nil. r tells
// whether a rollback permits p. A file that a decision covers loses that coverage if its
// relations fail the comparison. Call it only for an index whose policy compares relations.
func (e *evaluation) compareRelations(p, earlier *listedFile, r rank, s coverStatus) coverStatus {
	relationsChanged := earlier != nil && earlier.relations != p.relations && !e.q.Skipped
	// An uncovered file is not compared with votes, but may stay only with the same
	// relations.
	if !s.isCovered() {
		if s.kept && relationsChanged {
			s.kept = false
			s.why += ", and its relations differ from those in the last signed index"
		}
		return s
	}
	// A covered file must match the vote on its relations. A file without such a vote
	// stays covered only if it is excused, its relations have not changed, and it is not
	// returning without a rollback. A new coverStatus with a reason in "why" takes the
	// coverage away.
	voted, excused := e.findVotedRelations(p)
	switch {
	case voted == p.relations:
		return s
	case !voted.IsZero():
		return coverStatus{why: OtherRelations, advice: "write its entry from the package, without overrides"}
	case !excused:
		return coverStatus{why: "its release has no vote on its relations, which the policy required", advice: howToVote(p), kept: s.kept && !relationsChanged}
	case relationsChanged:
		return coverStatus{why: "its relations were not voted on, and differ from those in the last signed index", advice: "restore its entry, or " + howToVote(p)}
	case earlier == nil && !r.isPermitted && (e.wasRemoved(p) || e.wasReplaced(p)):
		// The file returns without a rollback. Accepting it would let a publisher change
		// the relations in two steps: remove the file, and list it again.
		return coverStatus{why: "its relations were not voted on, and the last signed index no longer has them", advice: howToVote(p)}
	}
	s.uncompared = true
	return s
}

// findVotedRelations returns the digest of p's relations as the rebuilders voted on them,
// from the first of e.suites that has such a vote for p's bytes. If there is no vote, voted
// is zero, and excused reports whether p was decided under a policy that did not yet
// require one.
func (e *evaluation) findVotedRelations(p *listedFile) (voted attest.Digest, excused bool) {
	file := p.file()
	for _, suite := range e.suites {
		decidedRelations, hasVote := e.log.DecidedFile(suite, attest.DeriveRelations.NameFor(file))
		// The text of the relations contains the file's digest, so equal texts are about the same file.
		if decidedRelations == p.relations {
			return decidedRelations, false
		}
		if !e.isDecidedIn(suite, p) {
			continue
		}
		if hasVote {
			return decidedRelations, false
		}
		decidedUnder := e.log.DecidedPolicy(suite, file)
		if decidedUnder != nil && !decidedUnder.ComparesRelations(suite) {
			excused = true
		}
	}
	return attest.Digest{}, excused
}

// howToVote returns advice on how to get a vote on the relations of the decided file p.
func howToVote(p *listedFile) string {
	_, compression, isPacman := strings.Cut(p.file(), ".pkg.tar")
	if isPacman && compression != ".zst" {
		return "build it as .pkg.tar.zst, the only form from which rebuilders read them"
	}
	return "submit or import its source again, so that rebuilders vote on them"
}

// SameRelations reports whether other lists each file of l with the same relations.
func (l *Listing) SameRelations(other *Listing) bool {
	for p, q := range l.pairs(other) {
		if q == nil || q.relations != p.relations {
			return false
		}
	}
	return true
}

// Overstated reports whether decided, the counts in a decision, claims more packages with
// compared relations than r, the result for the same index. A lower claim is legitimate,
// because the log may have grown since.
func (r Result) Overstated(decided attest.Counts) bool {
	return decided.Covered-decided.Uncompared > r.Counts.Covered-r.Counts.Uncompared
}
