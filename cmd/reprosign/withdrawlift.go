package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) liftCommand() *cobra.Command {
	var l approving
	cmd := &cobra.Command{
		Use:   "lift (RELEASE|SHA256|FILE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow withdrawn files to be signed again; takes several admins",
		Long: `Lift the withdrawals of a file, or of the files of a release. The files may then be signed again, in new
releases, and indexes may list them as their rules allow. The withdrawn release itself stays withdrawn.

This takes as many admins as a new policy. The first admin names what is to be lifted and gives the reason,
which is public. The result is a file, the approval, with one signature for each key. The next admin signs that
file. With the last signature that is needed, the command sends it to the coordinator, and it goes into the log.

The command shows each admin which withdrawals are lifted. A withdrawal that is made later is not lifted.`,
		Example: `  reprosign withdraw lift hello_1.7_amd64.deb --reason "a false alarm" --key alice.pem --out lift.json
  reprosign withdraw lift lift.json --key bob.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := oneOf("output", l.output, "text", "json"); err != nil {
				return err
			}
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			return a.lift(ctx, conn, args[0], l)
		}),
	}
	l.flags(cmd)
	a.takes(cmd, append(connection, "trust")...)
	return cmd
}

func (a *app) lift(ctx context.Context, conn *bus.Conn, what string, l approving) error {
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return err
	}
	approval, signed, err := a.approvalOf(ctx, conn, what, l.reason)
	if err != nil {
		return err
	}
	signed, err = a.approve(ctx, conn, newest, approval, signed, l, "lifted")
	if signed == nil || err != nil {
		return err
	}
	a.hint("lifted; the files may be signed again in new releases and listed in indexes, and withdrawn releases stay withdrawn")
	return a.printApproved(l, signed, approval)
}

// approvalOf reads an approval that others have signed, or writes one for what is
// withdrawn. Either way it tells what the admin is about to lift.
func (a *app) approvalOf(ctx context.Context, conn *bus.Conn, what, reason string) (attest.Approval, *attest.Envelope, error) {
	none := attest.Approval{}
	if signed, approval, is := readApproval(what); is {
		if approval.Kind != attest.ApprovalLift {
			return none, nil, failure.Usagef("%s approves something else: %s", what, approval.Kind)
		}
		if reason != "" {
			return none, nil, failure.Usagef("%s already has a reason, which others signed: %s", what, approval.Reason)
		}
		for _, d := range approval.Digests {
			found, err := withdrawable(ctx, conn, d)
			if err != nil {
				return none, nil, err
			}
			if len(found.Withdrawals) != 1 || found.Withdrawals[0].Digest() != d {
				return none, nil, fmt.Errorf("withdrawal %v, which %s names, does not stand: it was lifted, or never was", d, what)
			}
			if err := a.tellLifted(found.Withdrawals[0]); err != nil {
				return none, nil, err
			}
		}
		a.hint("the reason that others signed: %s", approval.Reason)
		return approval, signed, nil
	}
	t, err := parseTarget(what)
	if err != nil {
		return none, nil, err
	}
	found, err := withdrawable(ctx, conn, t.digest)
	if err != nil {
		return none, nil, err
	}
	if len(found.Withdrawals) == 0 {
		return none, nil, failure.Advise(fmt.Errorf("%s: no withdrawal covers it", t.given), "there is nothing to lift: it may be signed in a new release")
	}
	approval := attest.Approval{Kind: attest.ApprovalLift, Reason: reason, At: attest.At(time.Now())}
	for _, e := range found.Withdrawals {
		if err := a.tellLifted(e); err != nil {
			return none, nil, err
		}
		approval.Digests = append(approval.Digests, e.Digest())
	}
	attest.SortDigests(approval.Digests)
	if err := approval.Check(); err != nil {
		return none, nil, failure.New(failure.Usage, err)
	}
	return approval, nil, nil
}

// tellLifted says what a withdrawal says. Its digest is what is signed, so that
// nobody can show another one.
func (a *app) tellLifted(e *attest.Envelope) error {
	w, err := attest.ParseWithdrawal(e.Payload)
	if err != nil {
		return err
	}
	if !w.File.IsZero() {
		a.hint("this lifts the withdrawal of the file with SHA-256 %v by %s %s at %v: %s", w.File, w.Role, w.By, w.At, w.Reason)
		return nil
	}
	a.hint("this lifts what %s %s withdrew at %v with release %v: %s", w.Role, w.By, w.At, w.Release, w.Reason)
	return nil
}
