package statement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// newRenewal returns a new lift of withdrawal if only the admins of an earlier policy have
// lifted it, and nil otherwise. A lift is the approval that ends a withdrawal. A machine
// that missed the first lift keeps refusing the files until the current admins renew it
// (see [query.OutdatedLift]). A renewal names only that withdrawal, so all other
// withdrawals of the same files stay in force.
func (c Client) newRenewal(ctx context.Context, conn *bus.Conn, newest *policy.Version, withdrawal attest.Digest, reason string) (*lift, error) {
	outdated, _, err := findOutdatedLift(ctx, conn, newest, withdrawal)
	if err != nil || outdated == nil {
		return nil, err
	}
	if err := c.showRenewed(outdated); err != nil {
		return nil, err
	}
	a, err := newApproval(attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{withdrawal}, Reason: reason, At: attest.At(time.Now())})
	return &lift{approval: a}, err
}

// reviewRenewal is like [Client.reviewLift] for a renewal. It returns nil if a is not a
// renewal.
func (c Client) reviewRenewal(ctx context.Context, conn *bus.Conn, newest *policy.Version, file string, a *Approval) (*lift, error) {
	if len(a.Digests) != 1 {
		return nil, nil
	}
	outdated, logged, err := findOutdatedLift(ctx, conn, newest, a.Digests[0])
	if err != nil || outdated == nil {
		return nil, err
	}
	if hasStatement(logged, a.Envelope) {
		return nil, failure.Advise(fmt.Errorf("%s is in the log already, so further signatures have no effect", file),
			"to renew the lift, run `%s`", c.Invocation.Here("withdraw", "lift", a.Digests[0].String(), "--reason", "renewed", "--key", "KEY"))
	}
	if err := c.showRenewed(outdated); err != nil {
		return nil, err
	}
	c.Note("the reason that others signed: %s", a.Reason)
	return &lift{approval: a}, nil
}

// showRenewed shows the user the lift that is being renewed, and its withdrawal.
func (c Client) showRenewed(outdated *query.OutdatedLift) error {
	var names []string
	for _, key := range outdated.By {
		names = append(names, key.Name())
	}
	c.Note("this renews the lift by %s at %v, for machines that missed it: %s", words.And(names), outdated.At, outdated.Reason)
	return c.showLifted(outdated.Withdrawal)
}

// findOutdatedLift returns the lift of withdrawal if it is outdated, which means that only
// the admins of an earlier policy have signed it. Otherwise it returns nil. It also
// returns the logged approvals that it has searched.
func findOutdatedLift(ctx context.Context, conn *bus.Conn, newest *policy.Version, withdrawal attest.Digest) (*query.OutdatedLift, []*attest.Envelope, error) {
	inForce, err := query.Target{Digest: withdrawal}.Withdrawable(ctx, conn)
	// A withdrawal that is still in force has no lift to renew.
	if err != nil || len(inForce.Withdrawals) > 0 || len(newest.Suites) == 0 {
		return nil, nil, err
	}
	// Lifts of withdrawals are served for every suite, so any suite will do.
	logged, err := fetchApprovals(ctx, conn, newest.Suites[0].Name)
	if err != nil || len(logged) == 0 {
		return nil, nil, err
	}
	reply, err := conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return nil, nil, err
	}
	// Extend the trusted policy backwards by its predecessors, which name the earlier
	// admins.
	chain := policy.ChainOf(newest)
	if err := chain.Trace(policy.Among(reply.Policies)); err != nil {
		return nil, nil, err
	}
	lifts, err := query.OutdatedLifts(ctx, conn, logged, chain)
	if err != nil {
		return nil, nil, err
	}
	at := slices.IndexFunc(lifts, func(l query.OutdatedLift) bool { return l.Withdrawal.Digest() == withdrawal })
	if at < 0 {
		return nil, logged, nil
	}
	return &lifts[at], logged, nil
}

// fetchApprovals returns the approvals among the notices of suite, which are the logged
// withdrawals, lifts and exemptions that affect what its indexes may list.
func fetchApprovals(ctx context.Context, conn *bus.Conn, suite string) ([]*attest.Envelope, error) {
	var approvals []*attest.Envelope
	for after := int64(0); ; {
		page, err := conn.Notices(ctx, []string{suite}, after)
		if err != nil || len(page) == 0 {
			return approvals, err
		}
		for _, n := range page {
			if n.Position <= after {
				return nil, errors.New("the coordinator's withdrawals and exemptions are out of order")
			}
			after = n.Position
			if n.Approval != nil {
				approvals = append(approvals, n.Approval)
			}
		}
	}
}
