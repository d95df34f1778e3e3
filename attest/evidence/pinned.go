package evidence

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ErrStolen reports that a decision depends on a key that, according to the pinned policy,
// was stolen at the decision's log entry. No [Proof] can make such a decision valid.
var ErrStolen = errors.New("the decision depends on a stolen key")

// decidedCase is a release, an index or an approval that has passed verification under its
// own policy, the policy under which it was decided. It must still be checked against the
// pinned policy, which the caller trusts. The pinned policy may be newer, so that the own
// policy has ended, and may declare keys stolen.
type decidedCase interface {
	// loggedDecision returns the decision, its log entry and its authors.
	loggedDecision() loggedDecision
	// checkUnder returns an error unless the decision also follows from givenPolicy,
	// which is the own or the pinned policy. It takes the times from the cosignatures of
	// the given witnesses, and must ignore the validity period of givenPolicy.
	//
	// It must count the key of a rebuilder or approver only if keyCounts returns true for
	// it, and givenPolicy has the same key under the same name.
	checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, keyCounts func(attest.VerifierKey) bool) error
}

// loggedDecision holds a decision, the number of its log entry, and the parties whose
// signatures it depends on, apart from rebuilders and approvers.
type loggedDecision struct {
	decision *Sigstore
	entry    int64
	authors  []author
}

// author is a party that signed a statement, with the function that looks up its key in a
// policy.
type author struct {
	role, name string
	key        func(p *policy.Policy, name string) (attest.VerifierKey, error)
}

// checkAgainstPinned runs the steps that follow the verification under the decision's own
// policy. It checks for stolen keys if the pinned policy declares any, and checks that the
// decision is still valid if its own policy has ended.
func (p *policyPath) checkAgainstPinned(c decidedCase) ([]Step, error) {
	var steps []step
	if p.pinned.Stolen != nil {
		// This step comes first, so that the user is not told to fetch a proof that cannot
		// help.
		steps = append(steps, step{"stolen keys", func() (string, error) { return p.checkNotStolen(c) }})
	}
	if p.ownPolicyEnded() {
		steps = append(steps, step{"ended policy", func() (string, error) { return p.checkEndedPolicy(c) }})
	}
	return runSteps(steps)
}

// checkNotStolen verifies that the decision is valid without the keys that were stolen at
// its log entry. It takes the entry's number from the evidence. A forged number does not
// help a thief: if the own policy has ended, [policyPath.checkEndedPolicy] follows, and
// otherwise [policyPath.stolenAt] ignores the number.
func (p *policyPath) checkNotStolen(c decidedCase) (string, error) {
	logged := c.loggedDecision()
	// keyCounts collects the stolen keys that it rejects, and refuse names the first.
	var stolenKeys []policy.Stolen
	keyCounts := func(key attest.VerifierKey) bool {
		s, stolen := p.stolenAt(key, logged.entry)
		if stolen {
			stolenKeys = append(stolenKeys, s)
		}
		return !stolen
	}
	refuse := func(why string) (string, error) {
		return "", fmt.Errorf("%w: it is entry %d, and policy %d declares the key of %s stolen since entry %d; %s",
			ErrStolen, logged.entry, p.pinned.Serial, stolenKeys[0].Key.Name(), stolenKeys[0].Since, why)
	}
	// The keys of the authors and of the log are indispensable.
	for _, a := range logged.authors {
		key, err := a.key(&p.own.Policy, a.name)
		if err != nil {
			return "", err
		}
		if !keyCounts(key) {
			return refuse("that is its " + a.role)
		}
	}
	if !keyCounts(p.own.Log.Key) {
		return refuse("that is its log")
	}
	// Stolen keys of witnesses, rebuilders and approvers are tolerated if the remaining
	// keys are enough.
	witnesses := p.witnesses
	witnesses.Keys = slices.DeleteFunc(slices.Clone(witnesses.Keys), func(w policy.Witness) bool { return !keyCounts(w.Key) })
	if err := c.checkUnder(&p.own.Policy, witnesses, keyCounts); err != nil {
		if len(stolenKeys) == 0 {
			return "", err
		}
		return refuse("without it, " + err.Error())
	}
	return fmt.Sprintf("the decision depends on no key that policy %d declares stolen at entry %d", p.pinned.Serial, logged.entry), nil
}

// stolenAt reports whether the pinned policy declares key stolen for a decision at the
// given log entry, and returns that declaration.
func (p *policyPath) stolenAt(key attest.VerifierKey, entry int64) (policy.Stolen, bool) {
	if !p.ownPolicyEnded() {
		// The decision was made under the pinned policy or a later one. It therefore came
		// after the declaration, whatever entry it claims.
		entry = math.MaxInt64
	}
	return p.pinned.StolenAt(key, entry)
}

// checkEndedPolicy verifies that a decision under an ended policy was not forged later,
// with keys that the pinned policy has retired. The decision must either satisfy the pinned
// policy too, or have a [Proof].
func (p *policyPath) checkEndedPolicy(c decidedCase) (string, error) {
	if pinnedErr := p.checkSatisfiesPinned(c); pinnedErr != nil {
		return p.checkProof(c.loggedDecision(), pinnedErr)
	}
	return fmt.Sprintf("the decision under policy %d satisfies the keys and rules of the pinned policy %d too", p.own.Serial, p.pinned.Serial), nil
}

// checkSatisfiesPinned returns an error unless the decision also satisfies the keys and
// rules of the pinned policy, apart from validity periods and a release's time limits and
// retries. If it does, its age does not matter, because an attacker who can forge it can
// also forge a current decision.
func (p *policyPath) checkSatisfiesPinned(c decidedCase) error {
	for _, a := range c.loggedDecision().authors {
		if !p.hasSameKey(a) {
			return fmt.Errorf("the key of %s %s is no longer valid", a.role, a.name)
		}
	}
	if !sameKey(p.own.Log.Key, p.pinned.Log.Key) {
		return errors.New("the log has another key")
	}
	return c.checkUnder(&p.pinned.Policy, p.trustedWitnesses, func(attest.VerifierKey) bool { return true })
}

// hasSameKey reports whether a has the same key in the decision's own policy and in the
// pinned policy.
func (p *policyPath) hasSameKey(a author) bool {
	then, err := a.key(&p.own.Policy, a.name)
	now, pinnedErr := a.key(&p.pinned.Policy, a.name)
	return err == nil && pinnedErr == nil && sameKey(then, now)
}

func sameKey(a, b attest.VerifierKey) bool { return a.String() == b.String() }

// decisionWitnessTime returns the time at which witnesses saw the checkpoint of decision.
func decisionWitnessTime(witnesses policy.Witnesses, decision *Sigstore) (attest.Time, error) {
	proof, err := decision.proof()
	if err != nil {
		return 0, err
	}
	return checkpointWitnessTime(witnesses, proof.Checkpoint)
}

// checkpointWitnessTime is like [witnessTime], but also fails if witnesses has fewer keys
// than its quorum, as it may after stolen keys were removed.
func checkpointWitnessTime(witnesses policy.Witnesses, checkpoint []byte) (attest.Time, error) {
	if len(witnesses.Keys) < witnesses.Quorum {
		return 0, fmt.Errorf("too few witnesses are left: %d of %d", len(witnesses.Keys), witnesses.Quorum)
	}
	at, _, err := witnessTime(witnesses, checkpoint)
	if err != nil {
		return 0, fmt.Errorf("its checkpoint is %w", err)
	}
	return at, nil
}

func (v *verifier) loggedDecision() loggedDecision {
	return loggedDecision{decision: v.bundle.Decision, entry: v.decided.index, authors: []author{
		{"publisher", v.policyCase.Request.Publisher, (*policy.Policy).PublisherKey},
		{"coordinator", v.policyCase.Opening.Coordinator, (*policy.Policy).CoordinatorKey},
		{"signer", v.decided.Signer, (*policy.Policy).SignerKey},
	}}
}

// checkUnder implements [decidedCase]: it checks the decision about a release again under
// givenPolicy, which may be newer than v.own, the release's own policy. It checks that:
//
//   - givenPolicy permits the artifacts, the keys that sign Git tags, and the
//     certificates.
//   - The votes still agree on the decided files without the keys for which keyCounts
//     returns false, such as stolen keys.
//   - The decision was in time according to the given witnesses, if there are any.
func (v *verifier) checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, keyCounts func(attest.VerifierKey) bool) error {
	suite, err := givenPolicy.Suite(v.suite.Name)
	if err != nil {
		return err
	}
	if err := suite.CheckRelease(v.policyCase.Request.Source, v.bundle.Artifacts); err != nil {
		return err
	}
	// The evidence shows only that one of the tag keys of v.own signed the Git tag, so
	// givenPolicy must accept all of these keys.
	if rule := suite.TagRule(v.policyCase.Request.Source); rule != nil && !rule.HasAll(v.suite.TagKeys(v.policyCase.Request.Source)) {
		return errors.New("its tag may lack a signature by the keys that are now required")
	}
	for _, s := range v.bundle.Signatures {
		if err := suite.MaySign(s.Certificate); err != nil {
			return err
		}
	}
	// Evaluate the votes again under givenPolicy, without the votes whose keys have
	// changed or do not count.
	c := v.policyCase
	c.Policy = v.backdated(givenPolicy, *suite)
	c.Votes = slices.DeleteFunc(slices.Clone(c.Votes), func(vote policy.Vote) bool {
		ownKey, err := v.own.RebuilderKey(vote.Rebuilder)
		givenKey, givenErr := givenPolicy.RebuilderKey(vote.Rebuilder)
		return err != nil || givenErr != nil || !sameKey(ownKey, givenKey) || !keyCounts(ownKey)
	})
	if err := checkAgreed(policy.Evaluate(c, v.decided.Decided), v.decided.Set); err != nil {
		return err
	}
	if witnesses.IsZero() {
		return nil
	}
	times, err := v.witnessTimes(witnesses)
	// If Reevaluate has already recorded that the decision came too late, Confirm would
	// only repeat that.
	if err != nil || v.report.TooLate != nil {
		return err
	}
	return policy.Confirm(c, v.decided.Decision, times)
}

// operators computes [Report].Operators: the agreeing operators, without those whose votes
// were signed with stolen keys. Call it only after all steps have passed.
func (v *verifier) operators() []string {
	agree := slices.Clone(v.report.Verdict.Agree)
	if v.pinned.Stolen == nil {
		return agree
	}
	c := v.policyCase
	c.Votes = slices.DeleteFunc(slices.Clone(c.Votes), func(vote policy.Vote) bool {
		ownKey, err := v.own.RebuilderKey(vote.Rebuilder)
		if err != nil {
			return true
		}
		_, stolen := v.stolenAt(ownKey, v.decided.index)
		return stolen
	})
	stillAgree := policy.Evaluate(c, v.decided.Decided).Agree
	return slices.DeleteFunc(agree, func(operator string) bool { return !slices.Contains(stillAgree, operator) })
}

// checkAgreed returns an error unless v is an agreement on set. It words most errors
// itself, because v.Explanation describes a release that is still waiting for votes.
func checkAgreed(v policy.Verdict, set attest.Digest) error {
	switch {
	case v.Threshold == 0: // the request is not admitted
		return errors.New(v.Explanation)
	case len(v.Agree) < v.Threshold:
		return fmt.Errorf("too few operators agree: %d of the %d needed", len(v.Agree), v.Threshold)
	case v.Outcome != policy.Agreed || v.Set != set:
		return errors.New("too many operators dissent")
	}
	return nil
}

// backdated returns a policy for evaluating the release again. It is a copy of
// givenPolicy with suite as its only suite, but with the digest, serial, time limits and
// retries of the release's own policy. Its settle time, the wait for further votes, is
// zero, because the release has already waited for the rebuilders that were invited then.
func (v *verifier) backdated(givenPolicy *policy.Policy, suite policy.Suite) *policy.Version {
	p := &policy.Version{Policy: *givenPolicy, Digest: v.own.Digest}
	p.Serial = v.own.Serial
	p.Issued = v.own.Issued
	p.Expires = v.own.Expires
	suite.Deadline = v.suite.Deadline
	suite.Retries = v.suite.Retries
	suite.Settle = 0
	p.Suites, p.Rebuilders = []policy.Suite{suite}, slices.Clone(givenPolicy.Rebuilders)
	for i := range p.Rebuilders {
		r := &p.Rebuilders[i]
		if own, err := v.own.Rebuilder(r.Key.Name()); err == nil {
			// Use the earlier end, because the admins may have retired a key by moving the
			// end of its validity back.
			r.ValidFrom, r.ValidUntil = own.ValidFrom, min(own.ValidUntil, r.ValidUntil)
		}
	}
	return p
}

// witnessTimes returns the times at which witnesses saw the opening and the decision.
func (v *verifier) witnessTimes(witnesses policy.Witnesses) (times policy.Seen, err error) {
	same := func(a, b policy.Witness) bool { return sameKey(a.Key, b.Key) }
	if witnesses.Quorum == v.witnesses.Quorum && slices.EqualFunc(witnesses.Keys, v.witnesses.Keys, same) {
		return v.report.Seen, nil // their cosignatures are verified already
	}
	opening, err := translog.ParseTLogProof([]byte(v.bundle.OpeningProof))
	if err != nil {
		return times, err
	}
	if times.Opening, err = checkpointWitnessTime(witnesses, opening.Checkpoint); err != nil {
		return times, err
	}
	times.Decision, err = decisionWitnessTime(witnesses, v.bundle.Decision)
	return times, err
}
