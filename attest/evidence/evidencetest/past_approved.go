package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// ApprovedAgeds returns test cases for evidence that is verified after its policy was
// replaced. It is like [Ageds], but for a file that was approved by people instead of
// rebuilt.
func ApprovedAgeds(tb testing.TB) []Aged {
	tb.Helper()
	return cached("approved aged", func() []Aged {
		p := newPast(tb, Options{Approvals: true}, replaceKeys(approverKeys(0, 1)))
		p.forge(tb)
		// The proof is honest: the argument 1 selects the policy that really replaced the
		// first one.
		forged := p.aged("forged after the end", p.prove(tb, 1), p.trustWithHistory()).refused(evidence.ErrEnded, "policy 2 replaced policy 1 at entry 3")
		return append(agedByChanges(tb, approvedChanges()), forged, lateWithoutAWitness(tb))
	})
}

// approverKeys returns a function that replaces the keys of the approvers at the given
// indexes.
func approverKeys(indexes ...int) replacement {
	return func(tb testing.TB, w *World, p *policy.Policy) (old []attest.VerifierKey) {
		w.Approvers = slices.Clone(w.Approvers)
		for _, i := range indexes {
			k := w.Approvers[i]
			w.Approvers[i] = Ed25519Key(tb, "next approver", k.Name())
			old, p.Approvers[i] = append(old, k.VerifierKey), w.Approvers[i].VerifierKey
		}
		return old
	}
}

// approvedChanges returns changes of policy, with their effect on earlier evidence of an
// approved file. Approvers 0 and 1 signed the approval, and approver 2 is spare. The second
// argument of [steal] is the log entry from which the key counts as stolen; the decision is
// at [decidedAt].
func approvedChanges() []policyChange {
	const whyTooFew = "too few approvers"
	all := []policyChange{
		{name: "dates", step: nextYear},
		{name: "a spare approver stolen before", step: steal(approverKeys(2), 0)},
		{name: "an approver's key", step: replaceKeys(approverKeys(0)), needsProof: whyTooFew},
		{name: "the admins instead", step: editRules(func(_ *policy.Policy, s *policy.Suite) {
			s.Approvals[0] = policy.ApprovalRule{Kind: attest.ApprovedFile}
		}), needsProof: whyTooFew},
		{name: "a higher threshold", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Threshold = 3 }), needsProof: whyTooFew},
		{name: "only tags", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Approvals = s.Approvals[1:] }), needsProof: "rule"},
		{name: "the certificate", step: edit(replaceCertificates), needsProof: "certificate"},
		{name: "the signer's key", step: replaceKeys(signerKey), needsProof: "key of signer"},
		{name: "two witnesses", step: replaceKeys(witnessKeys(2)), needsProof: "not cosigned by enough"},
		{name: "an approver stolen afterwards", step: steal(approverKeys(1), decidedAt+1), needsProof: whyTooFew},
		{name: "an approver stolen before", step: steal(approverKeys(1), decidedAt), stolen: whyTooFew},
		{name: "the signer stolen before", step: steal(signerKey, decidedAt), stolen: "its signer"},
	}
	for i := range all {
		all[i].world.Approvals = true
	}
	return all
}

// lateWithoutAWitness returns a case in which two witnesses, the quorum, saw the decision
// before the approval expired, but the key of one of them is later declared stolen.
func lateWithoutAWitness(tb testing.TB) Aged {
	tb.Helper()
	p := newPast(tb, Options{Approvals: true})
	x := p.NewApprovedFile()
	p.Log.Now = x.Approval.Until - 2 // the third witness cosigns two seconds later
	p.approved = x.Sign(tb).Bundle(tb)
	p.applySteps(tb, steal(witnessKeys(1), 0))
	return p.aged("seen in time only by a stolen witness", nil, p.trustWithHistory()).refused(evidence.ErrStolen, "witnesses saw")
}
