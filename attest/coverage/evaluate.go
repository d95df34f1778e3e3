package coverage

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Question holds the parameters of [Judge]: which index is evaluated, for whom and at what
// time.
type Question struct {
	Suite     string
	Index     *policy.Index // its rules, from the policy
	Publisher string        // who requested the signature
	At        attest.Time   // time of the decision
	Previous  attest.Digest // the decision about the previous index, zero if there is none
	// MayStay lists the packages of the last signed index, which differs from the previous
	// index if that was decided but never signed. Versions are compared with these
	// packages, and the rule "new" lets them stay without a decision. If MayStay is nil,
	// Judge uses the previous index.
	MayStay *Listing
	// Skipped is true if indexes with the same files were signed after MayStay, and the
	// caller has not read them. Those indexes may have changed relations (dependencies,
	// conflicts and similar fields), so relations are then compared only with the votes.
	Skipped bool
	// RefuseFallbacks also refuses a file that machines would install in place of a higher
	// version for another architecture, as an x86_64 machine installs an rpm for i686. It
	// does not change the result for an index that passes. Set it only before an index is
	// signed, not to check a logged index: an honest signer may have decided that index
	// without this check.
	RefuseFallbacks bool
}

// Problem is a package that has no decision in the log, or that may not be listed.
type Problem struct {
	File string // its path in the repository
	Why  string
}

// String returns the file's path and the reason.
func (p Problem) String() string { return p.File + ": " + p.Why }

// Result is the outcome of [Judge]. The index may be signed if Refused is 0. Counts,
// Removed and Barred are the values for the [attest.IndexDecision].
type Result struct {
	Counts   attest.Counts
	Removed  []attest.Removed
	Barred   []attest.Key
	Problems []Problem // the first [MaxProblems] packages that may not be listed
	// Uncovered holds the first [MaxProblems] packages that the rule allows although they
	// are neither covered nor exempt.
	Uncovered []Problem
	// Uncompared holds the paths of the first [MaxProblems] covered packages whose
	// relations have no vote.
	Uncompared []string
	Refused    int // number of packages that may not be listed
}

// MaxProblems is the maximum length of Problems, Uncovered and Uncompared in a [Result].
const MaxProblems = 100

// Judge checks the packages of the new index, now, against log and against the previous
// index, before. before is nil if there is no previous index.
//
// A package is covered if the log has a decision to sign its file, that decision is not
// stopped (see [Stops]), and the index describes the file as the decision does. A package
// that is not covered needs an exemption from the admins, unless the index's rule allows
// it.
func Judge(log History, q Question, now, before *Listing) Result {
	if before == nil {
		before = &Listing{}
	}
	q.MayStay = cmp.Or(q.MayStay, before)
	e := &evaluation{
		q:         q,
		suites:    append([]string{q.Suite}, q.Index.Also...),
		format:    now.format,
		withdrawn: log.WithdrawnFiles(q.Publisher),
	}
	e.useHistory(log)
	e.permissions = e.readPermissions()
	// Compare versions first, because the [rank] of a file, which tells whether it is a
	// downgrade, depends on the other files of its package. Then judge each file, and
	// finally record the files that have left.
	ranks := e.compareVersions(now)
	for p, earlier := range now.pairs(q.MayStay) {
		e.judge(p, earlier, ranks[p])
	}
	e.recordDepartures(before, now)
	return e.result
}

// evaluation is the state of one call of [Judge].
type evaluation struct {
	log       History
	stops     Stops
	q         Question
	suites    []string            // suites whose decisions count, beginning with the index's own
	format    *indexformat.Format // nil only if the index lists nothing
	withdrawn map[attest.Digest]translog.Withdrawal
	result    Result

	permissions map[string][]permission // rollback entries, by package name
}

// orExempt is appended to a refusal that an exemption would prevent.
const orExempt = ", or ask the admins to exempt this file"

// coverStatus collects the facts that decide whether the index's rule accepts a file.
type coverStatus struct {
	why               string // why no decision covers the file; "" if it is covered
	advice            string // how to get the file covered
	kept              bool   // the last signed index has the same entry, and it may stay
	uncompared        bool   // the file is covered, but nobody voted on its relations
	outlastsExemption bool   // the file was listed under an exemption that has run out
	hint              string // text to append to a refusal
}

func (s coverStatus) isCovered() bool { return s.why == "" }

// judge counts p in the result, or refuses it. earlier is the same file in the last signed
// index, or nil. r is p's rank from [evaluation.compareVersions].
func (e *evaluation) judge(p, earlier *listedFile, r rank) {
	e.result.Counts.Packages++
	// First come the refusals that apply under every rule: a withdrawal, conflicting
	// entries, a downgrade, a fallback to another architecture, and a SHA-512 that
	// differs from the decision.
	if w, withdrawn := e.findWithdrawal(p); withdrawn {
		e.refuse(p, fmt.Sprintf("it was withdrawn by %s (log entry %d); remove it from the repository", w.By, w.Index))
		return
	}
	// The file is listed as two different packages. The other checks see only its first
	// entry, but a client may use any of its entries.
	if p.hasAliases {
		e.refuse(p, reasonOtherEntry+"; list each file as one package")
		return
	}
	ofFile := e.exemptionOfFile(p)
	if why := e.refusalOfVersion(p, earlier, r, ofFile); why != "" {
		e.refuse(p, why)
		return
	}
	if r.fallback != "" && !ofFile.active {
		e.refuse(p, r.fallback)
		return
	}
	why, hasOtherSHA512 := e.findDecision(p)
	if hasOtherSHA512 {
		e.refuse(p, why)
		return
	}

	// The file is now accepted if it is covered, or else if it is exempt, or else if the
	// rule allows it.
	s := coverStatus{why: why, advice: e.coverAdvice(p, why), kept: e.mayStay(p, earlier, ofFile)}
	if e.q.Index.Relations {
		s = e.compareRelations(p, earlier, r, s)
	}
	if s.isCovered() {
		e.countCovered(p, s)
		return
	}
	ofName, s := e.exemptionOfName(p, earlier, r, ofFile, s)
	if ofFile.active || ofName.active {
		e.result.Counts.Exempt++
		return
	}
	s = e.applyExemptionEnd(ofName, "the exemption of its name", p, earlier, s)
	s = e.applyExemptionEnd(ofFile, "its exemption", p, earlier, s)
	e.applyRule(p, s)
}

func (e *evaluation) countCovered(p *listedFile, s coverStatus) {
	r := &e.result
	r.Counts.Covered++
	if !s.uncompared {
		return
	}
	r.Counts.Uncompared++
	if len(r.Uncompared) < MaxProblems {
		r.Uncompared = append(r.Uncompared, p.path)
	}
}

// applyRule counts or refuses a package that is neither covered nor exempt.
func (e *evaluation) applyRule(p *listedFile, s coverStatus) {
	r := &e.result
	if s.kept {
		r.Counts.Kept++
	}
	if isAllowedBy(e.q.Index.Rule, s) {
		if len(r.Uncovered) < MaxProblems {
			r.Uncovered = append(r.Uncovered, Problem{p.path, s.why})
		}
		return
	}
	why := s.why
	if e.q.Index.Rule == attest.IndexNew && e.wasRemoved(p) {
		why += ", and it counts as new because it left the index"
	}
	e.refuse(p, why+"; "+s.advice+orExempt+s.hint)
}

// isAllowedBy reports whether rule allows a package with status s that is neither covered
// nor exempt:
//
//   - "report" allows every such package.
//   - "new" allows it if it may stay from the last signed index.
//   - "all" allows it if it may stay, and was listed under an exemption that has run out.
func isAllowedBy(rule attest.IndexRule, s coverStatus) bool {
	switch rule {
	case attest.IndexReport:
		return true
	case attest.IndexNew:
		return s.kept
	case attest.IndexAll:
		return s.kept && s.outlastsExemption
	default:
		return false
	}
}

func (e *evaluation) refuse(p *listedFile, why string) {
	r := &e.result
	r.Refused++
	if len(r.Problems) < MaxProblems {
		r.Problems = append(r.Problems, Problem{p.path, why})
	}
}
