package coordinator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// EarlierVote is a vote in another release of the same build: of the same suite, source,
// version and architecture. That release may be an earlier attempt, or belong to another
// request. Set is the digest of the files that the rebuilder built.
type EarlierVote struct {
	Rebuilder string
	Operator  string // under the policy of that release
	Set       attest.Digest
}

// awaitsDissenters reports whether the release k, on which enough operators agree, must
// still wait for earlier dissenters. An earlier dissenter is an operator that has no
// result yet, and that voted for other files in another release of the same build. The
// release must wait if it would exceed the suite's MaxDissent should they dissent again.
//
// The suite's usual wait for further votes, its settle time, is too short to hear them.
// Without this rule, whoever can start a new attempt could have the release signed while
// the dissenter still builds, because other operators reuse their results or are faster.
//
// Only the coordinator knows the earlier votes, so the signer cannot enforce this rule,
// and the rule can only delay the end of voting. The wait ends at the deadline, so that
// an operator cannot block a release by dissenting once and then staying silent.
func awaitsDissenters(k Case, verdict policy.Verdict, at attest.Time) bool {
	if at >= k.Opening.Deadline {
		return false
	}
	suite, err := k.Policy.Suite(k.Request.Suite)
	if err != nil {
		return false // the policy agrees to no release of an unknown suite
	}
	invited := k.Policy.Invited(suite, k.Request.Architecture)
	// Start with the dissent in this release. An operator that has equivocated voted for
	// two different sets of files.
	dissent := len(verdict.Differ) + len(verdict.Equivocated)
	for _, operator := range withoutResult(verdict) {
		if dissentedEarlier(operator, invited, k.Earlier, verdict.Set) {
			dissent++
		}
	}
	return dissent > suite.MaxDissent
}

// foreseeDissenters looks ahead to the time next, when the waiting release k is evaluated
// again. If k would then be agreed but have to wait for earlier dissenters, it returns a
// transition that gives this reason already, so that the status does not promise a
// signature at the end of the settle time. Otherwise it returns t unchanged.
func foreseeDissenters(t Transition, k Case, next attest.Time) Transition {
	if len(k.Earlier) == 0 {
		return t
	}
	settled := policy.Evaluate(k.Case, next)
	if settled.Outcome != policy.Agreed || !awaitsDissenters(k, settled, next) {
		return t
	}
	return waitForDissenters(t, k, settled)
}

// withoutResult returns the invited operators that have neither voted nor reported that their build failed.
// A fault of a machine and a lapsed key say nothing about the files, so these operators are included.
func withoutResult(verdict policy.Verdict) []string {
	operators := slices.Concat(verdict.Waiting, verdict.Errored, verdict.Lapsed)
	slices.Sort(operators)
	return operators
}

// dissentedEarlier reports whether one of the earlier votes of operator is for another set
// of files than agreed. The admins may since have renamed the operator or replaced its
// rebuilder, so either name identifies the vote.
func dissentedEarlier(operator string, invited []*policy.Rebuilder, earlier []EarlierVote, agreed attest.Digest) bool {
	for _, vote := range earlier {
		if vote.Set == agreed {
			continue
		}
		if vote.Operator == operator {
			return true
		}
		for _, r := range invited {
			if r.Operator == operator && r.Key.Name() == vote.Rebuilder {
				return true
			}
		}
	}
	return false
}

// waitForDissenters changes t, the transition of an agreed release, so that the release
// waits and is evaluated again no later than at its deadline.
//
// Who built what is still secret. So the reason names all operators without a result, which
// is public, and does not say which of them have dissented.
func waitForDissenters(t Transition, k Case, verdict policy.Verdict) Transition {
	deadline := k.Opening.Deadline
	t.Due = min(deadline, verdict.Next)
	t.ReasonCode = policy.ReasonCode{Kind: policy.ReasonOther}
	t.Reason = fmt.Sprintf("waiting for an operator that dissented earlier; %d of %d operators agree, but an earlier attempt or request "+
		"for this version got a vote for other files; no result yet from %s; at the deadline, %v, it is signed without that operator; "+
		"the admins can end the wait by removing an operator that is gone",
		len(verdict.Agree), verdict.Operators, strings.Join(withoutResult(verdict), ", "), deadline)
	return t
}
