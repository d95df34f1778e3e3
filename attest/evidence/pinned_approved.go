package evidence

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

func (v *approvedVerifier) loggedDecision() loggedDecision {
	return loggedDecision{decision: v.bundle.Decision, entry: v.report.LogIndex, authors: []author{
		{"signer", v.report.Decision.Signer, (*policy.Policy).SignerKey},
	}}
}

// checkUnder implements [decidedCase]: it checks the decision about an approved file or
// tag again under givenPolicy, which may be newer than the decision's own. That policy
// must permit the certificate, and enough of the approvers must be eligible under it. An
// approver is ignored if keyCounts returns false for their key, as it does for a stolen
// key. If there are witnesses, they must have seen the decision while its own policy and
// its approval were valid.
func (v *approvedVerifier) checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, keyCounts func(attest.VerifierKey) bool) error {
	a := v.report.Approval
	eligible, err := givenPolicy.Eligible(a.Suite, a.Kind)
	if err != nil {
		return err
	}
	counted := 0
	for _, key := range v.approvers {
		if keyCounts(key) && slices.ContainsFunc(eligible.Keys, func(k attest.VerifierKey) bool { return sameKey(k, key) }) {
			counted++
		}
	}
	if counted < eligible.Threshold {
		return fmt.Errorf("too few approvers are left: %d of the %d needed", counted, eligible.Threshold)
	}
	suite, err := givenPolicy.Suite(a.Suite)
	if err != nil {
		return err
	}
	if err := suite.MaySignApproved(v.report.Decision.Certificate); err != nil {
		return err
	}
	if witnesses.IsZero() {
		return nil
	}
	at, err := decisionWitnessTime(witnesses, v.bundle.Decision)
	if err != nil {
		return err
	}
	if err := v.own.InForce(at); err != nil {
		return err
	}
	return v.checkSeenBeforeExpiry(at)
}
