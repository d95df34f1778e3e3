package policy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Case is the input of [Evaluate]: a release with the rebuilders' statements and the
// objections about it. A release is one attempt at a publisher's request, and begins with
// the opening, a statement that the coordinator signs. A set is the list of files that a
// build produced, identified by its digest.
//
// Evaluate verifies no signatures, so the caller must have verified the request, the
// opening and the statements behind the votes and objections.
type Case struct {
	Policy        *Version // the policy that the opening names
	Request       attest.Request
	RequestDigest attest.Digest
	Opening       attest.Opening
	// Release is the release's id, the digest of the opening.
	Release attest.Digest
	// Claim holds the digests of the publisher's own build, of which the request has only a
	// salted digest. It is nil if there is none.
	Claim *attest.Claim
	// Lists maps set digests to their artifact lists. The caller must have checked each
	// list against its digest. If the claim covers only some files ([attest.Claim].Files),
	// the lists show which sets contain those files. The list of the agreed set is enough
	// to reach the same decision; the others make explanations more precise.
	Lists      map[attest.Digest]attest.Artifacts
	Votes      []Vote // votes and failure reports, in any order
	Objections []Objection
	// Late holds the statements that arrived after voting closed. They affect views and
	// explanations, but never the outcome.
	Late []Vote
}

// Vote is a verified rebuild statement. If its outcome is [attest.Built], it is a vote in
// the strict sense. Otherwise it is a failure statement, which this package calls a report.
type Vote struct {
	attest.Rebuild

	// Statement is the digest of the statement's envelope.
	Statement attest.Digest
}

// ObjectionKind is the reason of an objection.
type ObjectionKind string

// The kinds of objections.
const (
	// ObjectionEquivocation means that the operator of the named rebuilder voted for two
	// different sets. It is not needed if [Evaluate] accepts both votes, because it then
	// detects that itself.
	ObjectionEquivocation ObjectionKind = "equivocation"
	// ObjectionWithdrawal means that an admin, or the request's publisher, withdrew the
	// release.
	ObjectionWithdrawal ObjectionKind = "withdrawal"
)

// Objection is a reason against a release. It can delay or prevent agreement, never cause it.
type Objection struct {
	Kind      ObjectionKind
	Rebuilder string // set for an equivocation
}

// Outcome is the result of evaluating a case.
type Outcome string

// The outcomes, whose conditions [Evaluate] defines. Only Agreed permits signing.
const (
	// Waiting means that the release needs more votes or more time.
	Waiting Outcome = "waiting"
	// Agreed means that enough operators built the same set.
	Agreed Outcome = "agreed"
	// Held means that enough operators agree, but too many others dissent.
	Held Outcome = "held"
	// Conflict means that no attempt can reach agreement, or that the policy does not admit
	// the case.
	Conflict Outcome = "conflict"
	// Expired means that this attempt has ended without agreement, but another may succeed.
	Expired   Outcome = "expired"
	Withdrawn Outcome = "withdrawn"
)

// View is one rebuilder's result for a release, as shown in public.
type View string

// The views. A timed-out build is shown as build-failed, and a failed fetch as infra-error.
const (
	ViewPending     View = "pending"
	ViewAgrees      View = "agrees"
	ViewDiffers     View = "differs"
	ViewBuildFailed View = "build-failed"
	ViewInfraError  View = "infra-error"
	ViewEquivocated View = "equivocated"
)

// Verdict is the result of [Evaluate]. It counts operators, the people or organizations
// that run the rebuilders. The lists of operators, from the field Agree to the field
// Lapsed, are sorted and disjoint. If the policy does not admit the case, only the outcome
// and the explanations are set.
type Verdict struct {
	Outcome   Outcome
	Set       attest.Digest // the agreed set if Agreed, else zero
	Threshold int           // how many operators must agree
	Operators int           // the number of operators invited for this architecture
	// Reproduced reports whether the decision carries the property SLSA_BUILD_REPRODUCED.
	// It does if the outcome is Agreed, the policy enables SLSA properties and at least two
	// operators agree.
	Reproduced bool

	Agree       []string // voted for the agreed, claimed or leading set
	Differ      []string // voted for another set
	Failed      []string // build-failed or timed-out
	Errored     []string // infra-error or fetch-failed
	Equivocated []string // voted for two sets, so neither vote counts for agreement
	Waiting     []string // have not answered yet
	Lapsed      []string // have no key that is valid from the opening until now

	Accepted []attest.Digest          // the accepted votes and reports, sorted, as the decision lists them
	Ignored  map[attest.Digest]string // the votes and reports that Accepted omits, each with the reason
	Views    map[string]View          // by rebuilder name, for every invited rebuilder

	// Next is when to evaluate the case again if no statement arrives. It is zero unless
	// the outcome is Waiting, Held or Agreed.
	Next        attest.Time
	Retry       bool   // set with Expired: another attempt may reach agreement
	Explanation string // one human-readable sentence about the outcome
	// Progress is a form of Explanation that may be shown before the release is decided,
	// because it does not reveal who agrees with whom.
	Progress string

	ExplanationCode, ProgressCode ReasonCode // machine-readable forms of Explanation and Progress
}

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

// settleDeadline returns the time at which a release that has its quorum stops waiting for
// the operators that have not answered (rule 12 of [Evaluate]). The length of that wait is
// the suite's settle time. The caller must have checked that the agreeing operators reach
// the threshold, and that the suite tolerates those who disagree.
//
// With SettleFromQuorum, the wait depends on times that the rebuilders and the coordinator
// choose: the ends of the builds and the release's deadline. The result is therefore never
// earlier than the settle time after the release was opened.
func (t *tally) settleDeadline() attest.Time {
	wait := t.suite.Settle.Duration()
	afterOpening := t.c.Opening.Opened.Add(wait)
	if !t.suite.SettleFromQuorum || wait == 0 {
		return afterOpening
	}
	// The wait ends at the deadline, so that a silent operator cannot make the release expire.
	afterQuorum := min(t.quorumTime().Add(wait), t.c.Opening.Deadline)
	return max(afterOpening, afterQuorum)
}

// quorumTime returns the time at which as many agreeing operators as the threshold requires
// had finished their builds, according to their votes. A further agreeing vote can only
// make that time earlier, so it cannot delay the release.
func (t *tally) quorumTime() attest.Time {
	var finished []attest.Time
	for i := range t.operators {
		o := &t.operators[i]
		if o.class == classAgree {
			finished = append(finished, o.finished)
		}
	}
	slices.Sort(finished)
	return finished[t.suite.Threshold-1]
}

// verdict returns a verdict with the lists of operators, the result of each rebuilder, and
// the accepted and ignored statements. [tally.setOutcome] adds the outcome.
func (t *tally) verdict() Verdict {
	v := Verdict{Threshold: t.suite.Threshold, Operators: len(t.operators), Views: make(map[string]View, len(t.rebuilders))}
	lists := v.lists()
	for i := range t.operators {
		o := &t.operators[i]
		*lists[o.class] = append(*lists[o.class], o.name)
	}
	for _, list := range lists {
		slices.Sort(*list)
	}
	for i := range t.rebuilders {
		v.Views[t.invited[i].Key.Name()] = t.view(&t.rebuilders[i])
	}
	v.Accepted = t.listAccepted()
	v.Ignored = t.ignored
	return v
}

// lists returns pointers to v's lists of operators, indexed by class.
func (v *Verdict) lists() [numClasses]*[]string {
	return [numClasses]*[]string{
		classWaiting: &v.Waiting, classLapsed: &v.Lapsed, classAgree: &v.Agree, classDiffer: &v.Differ,
		classEquivocated: &v.Equivocated, classFailed: &v.Failed, classErrored: &v.Errored,
	}
}

// view returns the publicly shown result of rebuilder rt, taking late statements into
// account.
func (t *tally) view(rt *rebuilderTally) View {
	o := &t.operators[rt.operator]
	switch {
	case o.class == classEquivocated, o.late == lateEquivocates:
		return ViewEquivocated
	case rt.voted && o.class == classDiffer:
		return ViewDiffers
	// The key has lapsed (it is not valid for this release), so only a differing vote is
	// shown.
	case rt.lapsed:
		return ViewPending
	case !rt.voted && rt.late == lateDiffers:
		return ViewDiffers
	case rt.voted, rt.late == lateAgrees:
		return ViewAgrees
	case rt.failure == failureInfra:
		return ViewInfraError
	case rt.failure != noFailure:
		return ViewBuildFailed
	}
	return ViewPending
}

// listAccepted returns the sorted digests of the statements that a decision lists. It
// records the other accepted statements as ignored, so call it only once for a tally.
//
// It takes at most [MaxListed] of each rebuilder, votes before failure reports, so that no
// rebuilder can make a decision too long to sign. It lists a vote under an expired key
// only if the vote differs from t.candidate, the leading or claimed artifact set.
func (t *tally) listAccepted() []attest.Digest {
	// Sort by precedence, because the limit drops the statements that come last.
	slices.SortFunc(t.accepted, func(a, b accepted) int {
		if a.vote != b.vote {
			if a.vote {
				return -1
			}
			return 1
		}
		// With SettleFromQuorum, the wait for other operators starts when a quorum has
		// finished building. Keep each rebuilder's earliest vote within the limit, so that
		// a verifier computes the same start.
		if t.suite.SettleFromQuorum && a.vote && a.finished != b.finished {
			return cmp.Compare(a.finished, b.finished)
		}
		return bytes.Compare(a.statement[:], b.statement[:])
	})
	out := make([]attest.Digest, 0, len(t.accepted))
	for _, a := range slices.Compact(t.accepted) {
		rt := &t.rebuilders[a.rebuilder]
		switch {
		case rt.lapsed && a.set == t.candidate:
			t.ignore(a.statement, reasonLapsed)
		case rt.listed == MaxListed:
			t.ignore(a.statement, "its rebuilder has too many statements listed already")
		default:
			rt.listed++
			out = append(out, a.statement)
		}
	}
	attest.SortDigests(out)
	return out
}

const reasonLapsed = "its key has lapsed"

func (t *tally) ignore(statement attest.Digest, reason string) {
	if t.ignored == nil {
		t.ignored = make(map[attest.Digest]string)
	}
	t.ignored[statement] = reason
}

// Concerns returns an error unless decision d is about the release that c describes: d must
// name the same release, request and policy. It must also agree with the request on whether
// the votes were blind, that is, cast before the publisher's own files were public.
func (c *Case) Concerns(d attest.Decision) error {
	if d.Release != c.Release {
		return errors.New("it is about another release")
	}
	if d.Request != c.RequestDigest {
		return errors.New("it is about another request")
	}
	if d.Policy != c.Policy.Digest || d.PolicySerial != c.Policy.Serial {
		return fmt.Errorf("it was made under policy %d, the release was opened under policy %d", d.PolicySerial, c.Policy.Serial)
	}
	// The votes are blind exactly if the publisher's files were not public, so the two
	// flags must differ.
	if d.Blind == c.Request.ClaimPublic {
		return errors.New("it contradicts the request about whether the votes were blind")
	}
	return nil
}

// Follows checks that decision d follows from c, a release with its policy, votes and
// objections. It returns an error unless c is Agreed at the decision's time, with the set,
// counts, properties and votes that d states. The signer calls it before it signs a
// release's files. So does every verifier of a release's evidence, because the signature on
// a decision proves only who held the key.
//
// Follows returns the verdict of [Evaluate] at the decision's time, even with an error,
// unless [Case.Concerns] fails. It checks neither the artifact list (see
// [attest.Decision.Decides]) nor the witnesses' timestamps (see [Confirm]).
func Follows(c Case, d attest.Decision) (Verdict, error) {
	if err := c.Concerns(d); err != nil {
		return Verdict{}, err
	}
	v := Evaluate(c, d.Decided)
	if v.Outcome != Agreed {
		return v, fmt.Errorf("the votes do not agree (%s): %s", v.Outcome, v.Explanation)
	}
	if v.Set != d.Set {
		return v, errors.New("the operators agree on another artifact set than the decision's")
	}
	if v.Threshold != d.Threshold || v.Operators != d.Operators {
		return v, fmt.Errorf("decided as %d of %d operators, the policy says %d of %d", d.Threshold, d.Operators, v.Threshold, v.Operators)
	}
	if v.Reproduced != d.Reproduced {
		return v, fmt.Errorf("the decision names SLSA_BUILD_REPRODUCED: %t, by policy and votes it must be %t", d.Reproduced, v.Reproduced)
	}
	if !slices.Equal(v.Accepted, d.Votes) {
		return v, errors.New("the decision lists other votes and reports than those that the policy accepts")
	}
	return v, nil
}

// ErrTooLate indicates that the log's witnesses saw a decision too late, or that keys were
// not valid by the witnesses' timestamps. The coordinator also uses it if it can no longer
// get a decision confirmed under the release's policy. The release expires, and may be
// retried.
var ErrTooLate = errors.New("decision is invalid by the witnesses' time")

// Seen holds the times at which the log's witnesses saw a release's opening and its
// decision. Each is the time of the cosignature that completed the witness quorum, on a
// checkpoint that includes the entry.
type Seen struct {
	Opening  attest.Time
	Decision attest.Time
}

// Confirm evaluates a decision again with the witnesses' timestamps, because the
// coordinator and the signer could set their own clocks to any time. The caller must have
// checked that d follows from c (see [Follows]) and comes after its opening, the entry that
// starts the release, in the log.
//
// The case must still be Agreed on the decided artifact set under two stricter conditions:
//
//   - It is evaluated at the later of the decision's own time and seen.Decision. So a
//     decision fails if the witnesses saw it more than [Grace] after the deadline, or after
//     the expiry of the policy or of a key that the agreement depends on.
//   - Rebuilder keys must have been valid from the earliest of the opening's own time,
//     seen.Opening and seen.Decision. seen.Decision is among these because a checkpoint
//     that includes the decision also includes the opening.
//
// Errors wrap [ErrTooLate].
func Confirm(c Case, d attest.Decision, seen Seen) error {
	since := min(c.Opening.Opened, seen.Opening, seen.Decision)
	at := max(d.Decided, seen.Decision)
	v := evaluate(c, at, since)
	if v.Outcome != Agreed {
		return fmt.Errorf("%w: opening seen at %v, decision at %v: %s: %s", ErrTooLate, seen.Opening, seen.Decision, v.Outcome, v.Explanation)
	}
	if v.Set != d.Set {
		return fmt.Errorf("%w: opening seen at %v, decision at %v: the operators agree on another artifact set", ErrTooLate, seen.Opening, seen.Decision)
	}
	return nil
}
