package evidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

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
