package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Evaluate judges a case at a time. It is pure and the order of votes and
// objections does not matter, so coordinator, signer and offline verifier
// reach the same verdict from the same case.
//
// Counted are operators, not rebuilders: m is the number of distinct operators
// that the suite invites for the architecture, n its threshold.
//
//  1. A statement is accepted if it names this release, its rebuilder is
//     invited and that rebuilder's key was valid when the release was opened. A
//     vote must also be of the suite's minimum isolation, and never of level
//     none unless the policy is insecure. All else is ignored.
//  2. An operator with votes for two sets, or with an objection of
//     equivocation, has equivocated and agrees with nothing. An operator with votes for
//     one set stands for that set, whatever it reported before or after. A key
//     that is no longer valid agrees with nothing, but its dissent stands.
//  3. The candidate is the claim's set if there is a claim about all files, else
//     the set that most operators stand for; if several lead, there is none. If the
//     claim is about some files, only sets that hold them can lead, and in a suite
//     of confirmed builds only sets that hold no other file. A is the number
//     of operators that stand for the candidate, or for each leading set. D, the
//     dissent, is the number that stand for another set or equivocated. O is
//     the number outstanding: without vote, and with a rebuilder whose key is
//     valid and who has not answered.
//
// The first of these rules that applies gives the outcome:
//
//  4. A withdrawn release is Withdrawn.
//  5. A case that the policy does not admit is a Conflict: another policy or
//     request than the opening names, a request not admitted, a claim that is
//     missing or does not open its salted digest, an attempt beyond the suite's
//     retries, a deadline beyond the suite's, a policy not in force at the opening.
//  6. If n operators stand for one set that contradicts the claim, and A is below
//     n, the case is a Conflict.
//  7. If A and O, and those that another attempt may bring back, together are
//     below n, the case is a Conflict: no set can reach n. Another attempt may
//     bring back the operators that reported infra-error, fetch-failed or
//     timed-out, and those without valid key. Of one rebuilder's reports
//     build-failed counts, else timed-out, else another.
//  8. Before the opening's time the case is Waiting.
//  9. From the policy's expiry, and later than [Grace] after the deadline, it is
//     Expired, to be tried again.
//  10. If A, O and the operators that try again together are below n, it is
//     Expired, to be tried again. An operator tries again if it is not outstanding,
//     and all that one of its rebuilders with a valid key has said are reports of
//     a fault of its machine that name a time before the deadline for the next try.
//  11. If A ≥ n and D > max_dissent, it is Held, until the deadline.
//  12. If A ≥ n, and O + D ≤ max_dissent or the settle time has passed since
//     the opening, it is Agreed. With settle_from_quorum, a settle time other than 0
//     must also have passed since the n-th of the agreeing operators finished its
//     build, unless the deadline has come.
//  13. It is Waiting until the deadline, and then Expired, to be tried again, as
//     is what was Held.
//
// More votes never lose agreement: a vote for the agreed set or a report
// leaves an Agreed case Agreed on that set, and so does any vote of an operator
// that was outstanding while O + D ≤ max_dissent.
//
// More objections never gain it: a case that is not Agreed on a set does not
// become so by an equivocation, a withdrawal or a vote for another set.
//
// Once a case is Agreed on a set, no further statement of anybody can make it
// Agreed on another one.
//
// The time is the caller's. [Confirm] judges a decision by the time of the log's witnesses.
func Evaluate(c Case, at attest.Time) Verdict { return evaluate(c, at, c.Opening.Opened) }

// evaluate is [Evaluate] with a stricter rule for keys: a rebuilder's key must have been valid
// from since on. since is the time of the opening, or earlier.
func evaluate(c Case, at, since attest.Time) Verdict {
	suite, err := c.checkAdmitted()
	if err != nil && c.withdrawn() { // rule 4 comes before rule 5
		return Verdict{Outcome: Withdrawn, Explanation: headWithdrawn, Progress: headWithdrawn}
	}
	if err != nil {
		reason := "the policy does not admit this release: " + err.Error()
		code := ReasonCode{Kind: ReasonNotAdmitted}
		return Verdict{Outcome: Conflict, Explanation: reason, Progress: reason, ExplanationCode: code, ProgressCode: code}
	}
	t := newTally(&c, suite, at, since)
	t.count()
	v := t.verdict()
	t.setOutcome(&v)
	v.Explanation, v.ExplanationCode = t.explain(&v, true)
	v.Progress, v.ProgressCode = t.explain(&v, false)
	return v
}

// withdrawn reports whether somebody has withdrawn the release (rule 4).
func (c *Case) withdrawn() bool {
	return slices.ContainsFunc(c.Objections, func(o Objection) bool { return o.Kind == ObjectionWithdrawal })
}

// checkAdmitted refuses a case that the policy does not admit (rule 5), and returns the case's suite.
func (c *Case) checkAdmitted() (*Suite, error) {
	p, o := c.Policy, &c.Opening
	if p == nil || o.Policy != p.Digest || o.PolicySerial != p.Serial {
		return nil, fmt.Errorf("the opening names another policy, %d", o.PolicySerial)
	}
	if o.Request != c.RequestDigest {
		return nil, errors.New("the opening names another request")
	}
	if c.Request.Claim.IsZero() != (c.Claim == nil) {
		return nil, errors.New("the request's claim is missing, or there is one that it does not make")
	}
	if c.Claim != nil && !c.Claim.Matches(c.Request.Claim) {
		return nil, errors.New("the claim is not the one in the request")
	}
	suite, err := p.checkRequest(&c.Request)
	if err != nil {
		return nil, err
	}
	if o.Attempt > suite.Retries+1 {
		return nil, fmt.Errorf("attempt %d exceeds the suite's %s", o.Attempt, plural(suite.Retries, "retry", "retries"))
	}
	if o.Deadline > o.Opened.Add(suite.Deadline.Duration()) {
		return nil, errors.New("its deadline is later than the suite's")
	}
	if err := p.InForce(o.Opened); err != nil {
		return nil, fmt.Errorf("opened at %v: %w", o.Opened, err)
	}
	return suite, nil
}

// setOutcome sets the verdict's outcome by rule 4 and rules 6 to 13 of [Evaluate].
func (t *tally) setOutcome(v *Verdict) {
	threshold := t.suite.Threshold
	maxDissent := t.suite.MaxDissent
	opening := &t.c.Opening
	mayAgree := t.agree + t.outstanding
	next := opening.Deadline + 1 // when time alone changes the outcome
	switch {
	case t.c.withdrawn(): // rule 4
		v.Outcome = Withdrawn
		t.why = whyWithdrawn
		return
	case t.agree < threshold && t.againstClaim >= threshold: // rule 6
		v.Outcome = Conflict
		t.why = whyClaim
		return
	case mayAgree < threshold && mayAgree+t.recoverable < threshold: // rule 7
		v.Outcome = Conflict
		t.why = whyOutOfReach
		return
	case t.at < opening.Opened: // rule 8
		v.Outcome = Waiting
		v.Next = opening.Opened
		t.why = whyClock
		return
	case t.at >= t.c.Policy.Expires: // rule 9
		t.expire(v, whyPolicy)
		return
	case t.at > opening.Deadline.Add(Grace): // rule 9
		t.expire(v, whyDeadline)
		return
	case mayAgree+t.retrying < threshold: // rule 10
		t.expire(v, whyOutOfReach)
		return
	case t.agree >= threshold && t.dissent > maxDissent: // rule 11
		v.Outcome = Held
		t.why = whyDissent
	case t.agree >= threshold && (t.outstanding+t.dissent <= maxDissent || t.at >= t.settleDeadline()): // rule 12
		v.Outcome = Agreed
		v.Set = t.candidate
		v.Reproduced = t.c.Policy.SLSAProperties && t.agree >= slsaReproducers
		next = opening.Deadline.Add(Grace) + 1
	default: // rule 13
		v.Outcome = Waiting
		if t.agree >= threshold {
			t.why = whySettle
			next = min(next, t.settleDeadline())
		}
	}
	if v.Outcome != Agreed && t.at > opening.Deadline { // rule 13
		t.expire(v, whyDeadline)
		return
	}
	v.Next = min(next, t.c.Policy.Expires, t.nextKeyExpiry)
}

// expire ends this attempt, and lets the coordinator open another.
func (t *tally) expire(v *Verdict, reason why) {
	v.Outcome = Expired
	v.Retry = true
	t.why = reason
}
