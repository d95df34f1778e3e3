package coverage

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// History answers questions about files from the log. [translog.Follower] implements it and
// documents the methods.
type History interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
	DecidedWith(suite, name string, sha512 attest.Digest512) bool
	DecidedSource(suite, name string) (source, version string)
	DecidedVersion(file attest.Key) string
	Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool)
	WithdrawnFiles(publisher string) map[attest.Digest]translog.Withdrawal
	Removed(decision attest.Digest, pkg attest.Key) []attest.Key
	Barred(decision attest.Digest, file attest.Key) bool
}

// stops is a [History] that also knows why a decided file is not covered any more. The signer's does.
type stops interface {
	Stopped(suite, name string) error
}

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
	e := &evaluation{log: log, q: q, before: before, withdrawn: log.WithdrawnFiles(q.Publisher)}
	e.suites = append([]string{q.Suite}, q.Index.Also...)
	e.versions = newVersions(e, now)
	downgrades := e.versions.downgrades()
	for p, earlier := range now.pairs(q.MayStay) {
		e.judge(p, earlier, downgrades[p])
	}
	e.recordDepartures(before, now)
	return e.result
}

type evaluation struct {
	log       History
	q         Question
	suites    []string // whose decisions count
	before    *Listing
	withdrawn map[attest.Digest]translog.Withdrawal
	versions  *versions
	result    Result
}

const orExempt = ", or ask the admins to exempt this file"

// standing is what the log and the last signed index say about a package.
type standing struct {
	why        string // no decision covers it; "" if one does
	advice     string // how it gets covered
	kept       bool   // the last signed index lists it in the same way
	uncompared bool   // it is covered, but nobody voted on its relations
	outlasts   bool   // it is kept after the exemption by which it was listed
	hint       string // ends a refusal
}

func (s standing) isCovered() bool { return s.why == "" }

// judge counts or refuses a package. downgrade says why its version may not be listed, "" if
// it may. earlier is the same file in the last signed index, or nil.
func (e *evaluation) judge(p, earlier *listed, downgrade string) {
	r := &e.result
	r.Counts.Packages++
	if w, withdrawn := e.withdrawn[p.sha256]; withdrawn {
		e.refuse(p, fmt.Sprintf("it was withdrawn by %s (log entry %d); remove it from the repository", w.By, w.Index))
		return
	}
	x := e.exemptionOf(p)
	kept := p.isAs(earlier) && !e.mustGo(x)
	why := e.uncovered(p)
	s := standing{why: why, advice: "have its release signed first", kept: kept}
	if e.q.Index.Relations {
		s = e.compareRelations(p, earlier, s)
	}
	byName, s := e.exemptionByName(p, earlier, s)
	switch {
	case !x.lasts && e.returns(p, kept, e.mustGo(x)):
		e.refuse(p, "it was listed before and another version replaced it, so it cannot return; publish the old content as a new version"+orExempt+e.hintAtKeeping(x, p, earlier))
	case !x.lasts && downgrade != "":
		e.refuse(p, downgrade+orExempt)
	case why == otherSHA512:
		e.refuse(p, why)
	case s.isCovered():
		e.countCovered(p, s)
	case x.lasts, byName.lasts:
		r.Counts.Exempt++
	case x.ended:
		s.why += ", and its exemption has ended"
		s.outlasts = s.outlasts || s.kept && e.wasListedBy(x, p)
		s.hint = e.hintAtKeeping(x, p, earlier)
		e.applyRule(p, s)
	default:
		e.applyRule(p, s)
	}
}

func (e *evaluation) countCovered(p *listed, s standing) {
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
func (e *evaluation) applyRule(p *listed, s standing) {
	r, why := &e.result, s.why
	if s.kept {
		r.Counts.Kept++
	}
	if rule := e.q.Index.Rule; rule == attest.IndexAll && !s.outlasts || rule == attest.IndexNew && !s.kept {
		if rule == attest.IndexNew && e.wasRemoved(p) {
			why += ", and it counts as new because it left the index"
		}
		e.refuse(p, why+"; "+s.advice+orExempt+s.hint)
	} else if len(r.Uncovered) < MaxProblems {
		r.Uncovered = append(r.Uncovered, Problem{p.path, why})
	}
}

// returns reports whether a file that another version replaced is back without a good reason.
// It has one if clients still get it, if it was the last version that they got, or if it is
// higher than that. No reason counts for a file that must go, see [evaluation.mustGo].
func (e *evaluation) returns(p *listed, kept, mustGo bool) bool {
	if kept || !e.log.Barred(e.q.Previous, attest.KeyOf(p.sha256)) {
		return false
	}
	return mustGo || !e.wasRemoved(p) && !e.versions.isUpgrade(p)
}

func (e *evaluation) refuse(p *listed, why string) {
	r := &e.result
	r.Refused++
	if len(r.Problems) < MaxProblems {
		r.Problems = append(r.Problems, Problem{p.path, why})
	}
}

// isDecidedIn reports whether a suite has decided a package's bytes under the package's file name.
func (e *evaluation) isDecidedIn(suite string, p *listed) bool {
	sha256, decided := e.log.DecidedFile(suite, p.file())
	return decided && sha256 == p.sha256
}

const otherSHA512 = "its SHA512 in the index differs from the one in the decision"

// uncovered returns why no decision covers a package, "" if one does.
func (e *evaluation) uncovered(p *listed) string {
	if p.irregular != "" {
		return p.irregular
	}
	why, file := "no decision in the log names it", p.file()
	if p.otherName {
		why = otherName
	}
	for _, suite := range e.suites {
		sha256, decided := e.log.DecidedFile(suite, file)
		if !decided {
			continue
		}
		switch {
		case sha256 != p.sha256:
			why = "its content differs from what was decided in suite " + suite
		case p.sha512 != nil && !e.log.DecidedWith(suite, file, *p.sha512):
			return otherSHA512
		default:
			if why = cmp.Or(e.contradiction(p, suite), e.stopped(suite, file)); why == "" {
				return ""
			}
		}
	}
	return why
}

func (e *evaluation) stopped(suite, file string) string {
	if log, ok := e.log.(stops); ok {
		if err := log.Stopped(suite, file); err != nil {
			return err.Error()
		}
	}
	return ""
}
