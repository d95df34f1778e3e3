package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Evaluate returns the verdict on case c at time at. It is a pure function, and the order
// of votes and objections does not matter, so the coordinator, the signer and the offline
// verifier reach the same verdict from the same case.
//
// A rebuilder's statement is either a vote for a set of artifacts or a report of a failed
// build. An [Objection] is a withdrawal of the release, or evidence that an operator cast
// two different votes. The claim holds the digests of the publisher's own build. A release
// is one attempt at a request, and begins with its opening.
//
// Evaluate counts operators, not rebuilders. Below, n is the suite's threshold, and
// max_dissent and settle_from_quorum are settings of the suite. Rules 1 to 3 count the
// statements:
//
//  1. A statement is accepted if it names this release, its rebuilder is invited, and that
//     rebuilder's key was valid when the release was opened. A vote must also meet the
//     suite's minimum isolation, and may have the level none only if the policy is
//     insecure. A report needs a key that is still valid. All other statements are ignored.
//  2. An operator has equivocated if it voted for two different sets, or if an objection
//     reports its equivocation. It then supports no set. An operator that voted for one set
//     supports that set, whatever failures it reported before or afterwards. A vote under a
//     key that is no longer valid supports no set, but still counts as dissent if it
//     differs.
//  3. If the case has a claim that covers all files, the candidate is the claimed set.
//     Otherwise it is the set that most operators support; in a tie there is no candidate.
//     If the claim covers only some files, only sets that contain those files can lead, and
//     in a suite of confirmed builds only sets that contain no other file. A is the number
//     of operators that support the candidate or, in a tie, each leading set. D, the
//     dissent, is the number that equivocated or voted for a set that is not the candidate.
//     O is the number that are outstanding: they are not counted in A or D, and have a
//     rebuilder with a valid key that has not answered.
//
// The first of the following rules that applies determines the outcome:
//
//  4. A withdrawn release is Withdrawn.
//  5. The outcome is Conflict if the policy does not admit the case: the opening names
//     another policy or request, the request is not admitted, the claim is missing or does
//     not match the request's salted digest, the attempt exceeds the suite's retries, the
//     deadline is later than the suite allows, or the policy was not in force at the
//     opening.
//  6. The outcome is Conflict if n operators support one set that does not fit the claim,
//     and A < n.
//  7. The outcome is Conflict if A + O + the number of recoverable operators is below n,
//     because no set can reach n in any attempt. An operator that is not counted in A, D or
//     O is recoverable if it reported infra-error, fetch-failed or timed-out, or has no
//     valid key. Among one rebuilder's reports, build-failed takes precedence over
//     timed-out, and timed-out over the others.
//  8. Before the time of the opening, the outcome is Waiting.
//  9. From the policy's expiry on, or more than [Grace] after the deadline, the outcome is
//     Expired, with Retry set.
//  10. The outcome is Expired, with Retry set, if A + O + the number of retrying operators
//     is below n. A recoverable operator is retrying if one of its rebuilders with a valid
//     key has not reported build-failed, and has announced a retry before the deadline in
//     each of its reports.
//  11. If A ≥ n and D > max_dissent, the outcome is Held until the deadline.
//  12. The outcome is Agreed if A ≥ n, and either O + D ≤ max_dissent or the suite's settle
//     time, its wait for outstanding operators, has passed since the opening. With
//     settle_from_quorum, in the latter case a nonzero settle time must also have passed
//     since the n-th agreeing operator finished its build, unless the deadline has been
//     reached.
//  13. Otherwise the outcome is Waiting until the deadline. After the deadline, Waiting and
//     Held become Expired, with Retry set.
//
// The rules guarantee three properties, at a given time:
//
//   - A case that is Agreed stays Agreed on the same set after a report or a vote for that
//     set. It also does after any vote of an operator that was outstanding while O + D ≤
//     max_dissent.
//   - A case that is not Agreed on a set does not become so through an equivocation, a
//     withdrawal or a vote for another set.
//   - Once a case is Agreed on a set, no further statement can make it Agreed on a
//     different set.
//
// Evaluate trusts at. Use [Confirm] to check a decision against the timestamps of the log's
// witnesses.
func Evaluate(c Case, at attest.Time) Verdict { return evaluate(c, at, c.Opening.Opened) }

// evaluate is [Evaluate] with a stricter rule for keys: a rebuilder's key must already have
// been valid at the time since, which is the time of the opening or earlier.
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
	// Explanation is the detailed sentence. Progress omits what must stay secret until the
	// decision.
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

// setOutcome sets the verdict's outcome by rule 4 and rules 6 to 13 of [Evaluate]. It also
// records the reason in t.why, for the explanation.
//
// The cases that return early are complete. Rules 11 to 13 continue after the switch,
// which applies the deadline and sets v.Next.
func (t *tally) setOutcome(v *Verdict) {
	threshold := t.suite.Threshold
	maxDissent := t.suite.MaxDissent
	opening := &t.c.Opening
	// mayAgree is A + O: the support if all outstanding operators agree.
	mayAgree := t.agree + t.outstanding
	nextChange := opening.Deadline + 1 // when time alone changes the outcome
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
	// There is a quorum. Either the outstanding operators are too few to exceed the
	// tolerated dissent, or the wait for them is over.
	case t.agree >= threshold && (t.outstanding+t.dissent <= maxDissent || t.at >= t.settleDeadline()): // rule 12
		v.Outcome = Agreed
		v.Set = t.candidate
		v.Reproduced = t.c.Policy.SLSAProperties && t.agree >= slsaReproducers
		nextChange = opening.Deadline.Add(Grace) + 1
	default: // rule 13
		v.Outcome = Waiting
		if t.agree >= threshold {
			t.why = whySettle
			nextChange = min(nextChange, t.settleDeadline())
		}
	}
	if v.Outcome != Agreed && t.at > opening.Deadline { // rule 13
		t.expire(v, whyDeadline)
		return
	}
	// The verdict can also change when the policy or a rebuilder's key expires.
	v.Next = min(nextChange, t.c.Policy.Expires, t.nextKeyExpiry)
}

// expire marks v as Expired for the given reason, and allows the coordinator to open
// another attempt.
func (t *tally) expire(v *Verdict, reason why) {
	v.Outcome = Expired
	v.Retry = true
	t.why = reason
}
