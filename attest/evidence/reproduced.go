package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// Reproduced reports whether two builds agree on the named file: the builds of two of
// [Report].Operators, or one operator's build and the publisher's claim (the digests of its
// own build) for this file. name must be spelled as in the decision. A decided file that is
// not reproduced rests on a single build.
func (r *Report) Reproduced(name string) bool {
	_, decided := r.set.Find(name)
	return decided && policy.Reproduced(len(r.Operators), r.claim, name)
}

// builtOnceCaveats returns the caveat about the files that are not reproduced, if there are any.
func (r *Report) builtOnceCaveats() []string {
	var names []string
	for _, a := range r.set.Files() {
		if !r.Reproduced(a.Name) {
			names = append(names, artifactname.Short(a.Name))
		}
	}
	if names == nil {
		return nil
	}
	operator := strings.Join(r.Operators, ", ")
	if r.claim == nil {
		return []string{fmt.Sprintf("%s: only operator %s built this release, and the publisher claimed no build of its own", policy.BuiltOnce, operator)}
	}
	return []string{fmt.Sprintf("%s: only operator %s built %s; the publisher's claim covers only the other files", policy.BuiltOnce, operator, strings.Join(names, ", "))}
}

// Reproduced reports whether the evidence shows that two builds agree on every covered
// package, that is, every package of the index that has its own decision in the log. The
// evidence of an index has no votes, and a package may have been decided under any earlier
// policy. So all these policies must be known, and each must have required a second build
// in the suites that count for the index.
func (r *IndexReport) Reproduced() bool { return r.notReproduced == "" }

// whyNotReproduced returns the reason why [IndexReport.Reproduced] must be false, or "" if
// there is none.
func (v *indexVerifier) whyNotReproduced() string {
	// A package may have been decided in the index's own suite or in one that the policy
	// lists under Also, and under any policy up to the decision's own.
	suites := append([]string{v.suite.Name}, v.rules.Also...)
	for _, p := range slices.Backward(v.chain.Since(0)) {
		if p.Serial > v.own.Serial {
			continue
		}
		for _, s := range p.Suites {
			if slices.Contains(suites, s.Name) && !policy.ReproducedBySuite(s.Threshold, s.ConfirmedBuilds) {
				return fmt.Sprintf("policy %d accepts a single build in suite %s", p.Serial, s.Name)
			}
		}
	}
	if !knowsAllBefore(v.chain, v.own) {
		return "the trust file lacks earlier policies, which may have accepted a single build"
	}
	return ""
}

// knowsAllBefore reports whether chain has every predecessor of p, back to the first
// policy. It follows the digests, because serials can have gaps: after a restore from a
// backup, the next serial is a date.
func knowsAllBefore(chain *policy.Chain, p *policy.Version) bool {
	for !p.Previous.IsZero() {
		previous, known := chain.ByDigest(p.Previous)
		if !known {
			return false
		}
		p = previous
	}
	return true
}

// coveredAs returns the words that describe the covered packages of an index in messages.
func coveredAs(isReproduced bool) string {
	if isReproduced {
		return "reproduced"
	}
	return "built by a rebuilder"
}
