package submit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Agreement returns a sentence that counts and names the operators that built the signed
// files, and names those without a result, such as "2 of 3 operators agree: a and b; no
// result from c". It marks an agreeing operator whose vote is not in the evidence, because
// only the coordinator vouches for that vote. r.Report must not be nil.
func (r WaitResult) Agreement() string {
	counted := r.Report.Operators
	late := without(r.operatorsWith(policy.ViewAgrees), counted)
	names := slices.Clone(counted)
	for _, operator := range late {
		names = append(names, operator+" (too late for the evidence)")
	}
	verb := "agree"
	if len(names) == 1 {
		verb = "agrees"
	}
	text := fmt.Sprintf("%d of %s %s: %s", len(names), words.Count(r.Report.Verdict.Operators, "operator"), verb, words.And(names))

	withoutResult := r.operatorsWith(policy.ViewPending, policy.ViewBuildFailed, policy.ViewInfraError)
	if absent := without(withoutResult, slices.Concat(counted, late, r.Dissenters())); len(absent) > 0 {
		text += "; no result from " + words.And(absent)
	}
	return text
}

// Dissenters returns the sorted operators that built other files than the signed files, or
// cast two different votes. It includes the votes after the decision, for which only the
// coordinator vouches. r.Report must not be nil.
func (r WaitResult) Dissenters() []string {
	verdict := r.Report.Verdict
	operators := slices.Concat(verdict.Differ, verdict.Equivocated, r.operatorsWith(policy.ViewDiffers, policy.ViewEquivocated))
	slices.Sort(operators)
	return slices.Compact(operators)
}

// operatorsWith returns the sorted operators that have a rebuilder whose outcome, as the
// coordinator reports it, is one of views.
func (r WaitResult) operatorsWith(views ...policy.View) []string {
	var operators []string
	for _, vote := range r.Release.Votes {
		if slices.Contains(views, policy.View(vote.View)) {
			operators = append(operators, vote.Operator)
		}
	}
	slices.Sort(operators)
	return slices.Compact(operators)
}

// without removes the elements of others from names, in place.
func without(names, others []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(others, name) })
}
