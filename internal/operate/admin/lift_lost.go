package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// newLostLift returns the approval that lifts the lost name or withdrawal with an ID. For the
// SHA-256 of a file it fails with the IDs of the items about that file, because one item may cover
// further files. It returns nil if a restore has lost nothing about the digest.
func (c Client) newLostLift(ctx context.Context, conn *bus.Conn, digest attest.Digest, reason string) (*Approval, error) {
	shown, err := c.showLost(ctx, conn, digest)
	if err != nil {
		return nil, err
	}
	if shown {
		return newApproval(attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{digest}, Reason: reason, At: attest.At(time.Now())})
	}
	lost, err := lostAbout(ctx, conn, digest)
	if err != nil || lost.Len() == 0 {
		return nil, err
	}
	err = fmt.Errorf("the log has carried over from before a restore what it knows about the file %v", digest)
	for _, n := range lost.Names {
		err = failure.Advise(err, "to free its name %s: reprosign withdraw lift %v", n.Name, n.ID())
	}
	for _, w := range lost.Withdrawals {
		err = failure.Advise(err, "to lift the withdrawal by %s %s, with all its files: reprosign withdraw lift %v", w.Role, w.By, w.ID())
	}
	return nil, err
}

// showLost shows the lost item with an ID, and reports whether there is one. The admin's program
// computes the ID, so the coordinator cannot show one item and have another lifted.
func (c Client) showLost(ctx context.Context, conn *bus.Conn, id attest.Digest) (bool, error) {
	lost, err := lostAbout(ctx, conn, id)
	if err != nil {
		return false, err
	}
	if i := slices.IndexFunc(lost.Names, func(n attest.LostName) bool { return n.ID() == id }); i >= 0 {
		n := lost.Names[i]
		c.Hint("this lets the name %s in suite %s get another content than SHA-256 %v, which it had before a restore", n.Name, n.Suite, n.SHA256)
		return true, nil
	}
	i := slices.IndexFunc(lost.Withdrawals, func(w attest.LostWithdrawal) bool { return w.ID() == id })
	if i < 0 {
		return false, nil
	}
	w := lost.Withdrawals[i]
	c.Hint("this lifts what %s %s withdrew before a restore", w.Role, w.By)
	if !w.Request.IsZero() {
		c.Hint("it frees the releases of request %v, with their files", w.Request)
	}
	for _, file := range w.Files {
		c.Hint("it frees the file with SHA-256 %v", file)
	}
	return true, nil
}

// lostAbout returns nothing if the coordinator is too old to have logged a lost item.
func lostAbout(ctx context.Context, conn *bus.Conn, digest attest.Digest) (attest.Lost, error) {
	if digest.IsZero() {
		return attest.Lost{}, nil
	}
	lost, err := conn.LostAbout(ctx, digest)
	if bus.KindOf(err) == bus.KindInvalid {
		return attest.Lost{}, nil
	}
	if err != nil || lost.Len() == 0 {
		return attest.Lost{}, err
	}
	return lost, lost.Check()
}
