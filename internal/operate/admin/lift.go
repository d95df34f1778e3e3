package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// Lift signs an approval that lifts withdrawals, with each key in the files keys, and submits it
// if it has enough signatures. The first admin names a release, a file or its digest, and gives a
// reason. The others name the file with the approval, and no reason.
func (c Client) Lift(ctx context.Context, what, reason string, keys []string) (*Approval, error) {
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return nil, err
	}
	a, err := readApproval(what, attest.ApprovalLift)
	switch {
	case err != nil:
	case a == nil:
		a, err = c.newLift(ctx, conn, what, reason)
	case reason != "":
		err = failure.Usagef("%s already has a reason, which others signed: %s", what, a.Reason)
	default:
		err = c.reviewLift(ctx, conn, what, a)
	}
	if err != nil {
		return nil, err
	}
	a.Effect = "lifted"
	return a, a.approve(ctx, conn, newest, keys)
}

// newLift returns the approval that lifts all withdrawals of a target.
func (c Client) newLift(ctx context.Context, conn *bus.Conn, what, reason string) (*Approval, error) {
	t, err := query.ParseRelease(what)
	if err == nil {
		t, err = t.Identify(ctx, conn, query.ToChange, c.Hint)
	}
	if err != nil {
		return nil, err
	}
	found, err := withdrawable(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	if len(found.Withdrawals) == 0 {
		return nil, failure.Advise(fmt.Errorf("%s: no withdrawal covers it", t.Given), "there is nothing to lift: it may be signed in a new release")
	}
	a := attest.Approval{Kind: attest.ApprovalLift, Reason: reason, At: attest.At(time.Now())}
	for _, e := range found.Withdrawals {
		if err := c.showLifted(e); err != nil {
			return nil, err
		}
		a.Digests = append(a.Digests, e.Digest())
	}
	return newApproval(a)
}

// reviewLift shows what the approval in a file lifts.
func (c Client) reviewLift(ctx context.Context, conn *bus.Conn, file string, a *Approval) error {
	for _, d := range a.Digests {
		found, err := withdrawable(ctx, conn, query.Target{Digest: d})
		if err != nil {
			return err
		}
		if len(found.Withdrawals) != 1 || found.Withdrawals[0].Digest() != d {
			return fmt.Errorf("withdrawal %v, which %s names, is not in force: it was lifted, or does not exist", d, file)
		}
		if err := c.showLifted(found.Withdrawals[0]); err != nil {
			return err
		}
	}
	c.Hint("the reason that others signed: %s", a.Reason)
	return nil
}

// showLifted shows a withdrawal. The admin signs its digest, so the coordinator cannot show one
// withdrawal and have another lifted.
func (c Client) showLifted(e *attest.Envelope) error {
	w, err := attest.ParseWithdrawal(e.Payload)
	if err != nil {
		return err
	}
	if w.File.IsZero() {
		c.Hint("this lifts what %s %s withdrew at %v with release %v: %s", w.Role, w.By, w.At, w.Release, w.Reason)
	} else {
		c.Hint("this lifts the withdrawal of the file with SHA-256 %v by %s %s at %v: %s", w.File, w.Role, w.By, w.At, w.Reason)
	}
	return nil
}
