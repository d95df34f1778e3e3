package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
)

// withdrawableOrExempt is [withdrawable] with the file's exemption, unless the coordinator is
// too old to tell it.
func withdrawableOrExempt(ctx context.Context, conn *bus.Conn, about attest.Digest) (*bus.Withdrawable, error) {
	reply, err := conn.Withdraw(ctx, bus.WithdrawRequest{About: about, Exemption: true})
	if bus.KindOf(err) == bus.KindInvalid || err == nil && reply.About == nil {
		return withdrawable(ctx, conn, about)
	}
	return reply.About, err
}

// withdrawable asks what there is to withdraw or to lift about a digest.
func withdrawable(ctx context.Context, conn *bus.Conn, about attest.Digest) (*bus.Withdrawable, error) {
	reply, err := conn.Withdraw(ctx, bus.WithdrawRequest{About: about})
	if bus.KindOf(err) == bus.KindInvalid {
		return nil, failure.Advise(err, "a coordinator that is older than this program does not know the question; withdraw by the release id")
	}
	if err == nil && reply.About == nil {
		err = errors.New("the coordinator did not answer what was asked")
	}
	return reply.About, err
}

// mayWithdrawFile says why a target that is in no decision cannot be withdrawn as a file.
func mayWithdrawFile(t target, w attest.Withdrawal, found *bus.Withdrawable) error {
	const byID = "a release is found by its files only after it is decided; until then, use the id that submit printed"
	unknown := fmt.Errorf("%s: %w", t.given, errUnknown)
	switch {
	case w.OnlyRelease:
		return failure.Advise(unknown, byID)
	case w.Role != attest.RoleAdmin:
		return failure.Advise(unknown, byID+"; an admin can withdraw any file")
	case t.mayBeRelease() && found.Exemption == nil && !slices.ContainsFunc(found.Withdrawals, namesFile(t.digest)):
		return failure.Advise(unknown, "nothing was withdrawn; check the release id, or add --only-file if this is the SHA-256 of a file")
	}
	return nil
}

// namesFile returns a test for withdrawals that name this file.
func namesFile(file attest.Digest) func(*attest.Envelope) bool {
	return func(e *attest.Envelope) bool {
		w, err := attest.ParseWithdrawal(e.Payload)
		return err == nil && w.File == file
	}
}

// holderOf chooses the release to withdraw for a file: the first that was decided with
// it, of a publisher the first of its own.
func holderOf(holders []bus.Holder, t target, w attest.Withdrawal) (bus.Holder, error) {
	mine := slices.DeleteFunc(holders, func(h bus.Holder) bool { return w.Role == attest.RolePublisher && h.Publisher != w.By })
	switch {
	case len(mine) == 0:
		return bus.Holder{}, failure.Advise(fmt.Errorf("%s: no release that %s requested holds it", t.given, w.By), "an admin can withdraw it everywhere")
	case len(mine) > 1 && w.OnlyRelease:
		ids := make([]string, len(mine))
		for i, h := range mine {
			ids[i] = h.Release.String()
		}
		return bus.Holder{}, failure.Advise(failure.Usagef("%s is in %d releases, and --only-release withdraws one", t.given, len(mine)),
			"name one of them: %s", strings.Join(ids, ", "))
	}
	return mine[0], nil
}
