package coverage

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Question says which index is evaluated, and when.
type Question struct {
	Suite     string
	Index     *policy.Index // its rules, from the policy
	Publisher string        // who requested the signature
	At        attest.Time   // time of the decision
	Previous  attest.Digest // the decision about the previous index, zero if there is none
	// MayStay lists the packages of the last signed index. Versions are compared with them, and they
	// need no decision under the rule new. Nil means the packages of the previous index.
	MayStay *Listing
	// Skipped says that indexes with the same files were signed after MayStay, which the caller has
	// not read. They may have changed relations, so these are compared only with votes.
	Skipped bool
	// RefuseFallbacks also refuses a file that machines would install in place of a higher version for
	// another architecture, as an x86_64 machine installs an rpm for i686. It changes nothing else in the
	// result. Set it only before an index is signed: an honest signer may have decided a logged index without it.
	RefuseFallbacks bool
}

// Problem is a package that has no decision in the log, or that may not be listed.
type Problem struct {
	File string // its path in the repository
	Why  string
}

// String returns the file's path and the reason.
func (p Problem) String() string { return p.File + ": " + p.Why }

// Result is what [Judge] finds. The index may be signed if Refused is 0. Counts, Removed
// and Barred belong into the [attest.IndexDecision].
type Result struct {
	Counts   attest.Counts
	Removed  []attest.Removed
	Barred   []attest.Key
	Problems []Problem // packages that may not be listed, the first [MaxProblems] of them
	// Uncovered are packages without a decision that the rule allows, the first
	// [MaxProblems] of them.
	Uncovered []Problem
	// Uncompared are the paths of covered packages without voted relations, also the first [MaxProblems].
	Uncompared []string
	Refused    int // number of packages that may not be listed
}

// MaxProblems is how many packages Problems and Uncovered list.
const MaxProblems = 100

// Judge checks the packages of an index against the log and against the previous index.
// before is nil if there is no previous index.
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
	ranks := e.compareVersions(now)
	for p, earlier := range now.pairs(q.MayStay) {
		e.judge(p, earlier, ranks[p])
	}
	e.recordDepartures(before, now)
	return e.result
}

// evaluation is the state of one call of [Judge].
type evaluation struct {
	log       fullHistory
	isPartial bool // log is a [partialHistory]
	stops     Stops
	q         Question
	suites    []string            // whose decisions count; the first is the suite of the index
	format    *indexformat.Format // nil only if the index lists nothing
	withdrawn map[attest.Digest]translog.Withdrawal
	result    Result

	permissions map[string][]permission // to go back, by the name of the package
}

// orExempt ends a refusal that an exemption would prevent.
const orExempt = ", or ask the admins to exempt this file"

// coverStatus is what the log and the last signed index say about a package.
type coverStatus struct {
	why               string // no decision covers it; "" if a decision does
	advice            string // how it gets covered
	kept              bool   // the last signed index lists it in the same way
	uncompared        bool   // it is covered, but nobody voted on its relations
	outlastsExemption bool   // it is kept after the exemption by which it was listed
	hint              string // ends a refusal
}

func (s coverStatus) isCovered() bool { return s.why == "" }

// judge counts or refuses a package. earlier is the same file in the last signed index, or nil.
func (e *evaluation) judge(p, earlier *listed, r rank) {
	e.result.Counts.Packages++
	if w, withdrawn := e.findWithdrawal(p); withdrawn {
		e.refuse(p, fmt.Sprintf("it was withdrawn by %s (log entry %d); remove it from the repository", w.By, w.Index))
		return
	}
	// The other checks see only the first entry of a file, but a client may believe any of them.
	if p.hasAliases {
		e.refuse(p, otherEntry+"; list each file as one package")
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

func (e *evaluation) countCovered(p *listed, s coverStatus) {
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
func (e *evaluation) applyRule(p *listed, s coverStatus) {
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

// isAllowedBy reports whether a rule allows a package that is neither covered nor exempt.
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

func (e *evaluation) refuse(p *listed, why string) {
	r := &e.result
	r.Refused++
	if len(r.Problems) < MaxProblems {
		r.Problems = append(r.Problems, Problem{p.path, why})
	}
}
