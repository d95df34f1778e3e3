package query

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// OutdatedLift is a lift that only the admins of an earlier policy have signed. A lift is
// an approval that cancels withdrawals, the statements that stop a release or a file. A
// machine that saw the withdrawal and missed the lift refuses the files until the current
// admins renew the lift by signing a new one.
type OutdatedLift struct {
	attest.Approval

	ID attest.Digest // of the approval
	// the admins who signed it
	By []attest.VerifierKey
	// the withdrawal that it cancels
	Withdrawal *attest.Envelope
}

// OutdatedLifts returns one OutdatedLift for each withdrawal that a lift in approvals
// cancels, unless approvals also has a lift of it that is valid under the newest policy.
// approvals are those that a repository publishes for its users. The lifts' signatures are
// verified, so the coordinator cannot make a withdrawal appear lifted.
func OutdatedLifts(ctx context.Context, c Coordinator, approvals []*attest.Envelope, chain *policy.Chain) ([]OutdatedLift, error) {
	// First collect the withdrawals whose lift is valid under the newest policy.
	var renewed []attest.Digest
	for _, e := range approvals {
		if a, signers := openLift(e, chain.Newest()); len(signers) > 0 {
			renewed = append(renewed, a.Digests...)
		}
	}
	// Then find the lifts of other withdrawals that are valid under any policy in chain.
	var outdated []OutdatedLift
	for _, e := range approvals {
		a, signers := openLift(e, chain.Since(0)...)
		notRenewed := slices.DeleteFunc(slices.Clone(a.Digests), func(d attest.Digest) bool { return slices.Contains(renewed, d) })
		if len(notRenewed) == 0 {
			continue
		}
		// For the digest of a lift, Withdrawable returns the withdrawals that it has
		// canceled.
		lifted, err := c.Withdrawable(ctx, e.Digest())
		if err != nil {
			return nil, err
		}
		for _, w := range lifted.Withdrawals {
			if slices.Contains(notRenewed, w.Digest()) {
				outdated = append(outdated, OutdatedLift{Approval: a, ID: e.Digest(), By: signers, Withdrawal: w})
			}
		}
	}
	return outdated, nil
}

// openLift returns a lift and its signers if enough admins of one of the policies have signed it.
// Otherwise it returns zero values.
func openLift(e *attest.Envelope, policies ...*policy.Version) (attest.Approval, []attest.VerifierKey) {
	unverified, err := attest.ParseApproval(e.Payload)
	if err != nil || unverified.Kind != attest.ApprovalLift {
		return attest.Approval{}, nil
	}
	for _, p := range slices.Backward(policies) {
		if a, err := attest.OpenApproval(e, p.Admins.Keys, p.Admins.Threshold); err == nil {
			return a, e.SignedBy(p.Admins.Keys)
		}
	}
	return attest.Approval{}, nil
}
