package submit

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// withdrawHeld withdraws release, an attempt at request that is held because too many
// operators have built different files. The withdrawal blocks none of the release's files.
//
// A held release normally waits until it expires, and the votes stay secret until the last
// attempt at the request has ended, which takes days. The withdrawal reveals at once which
// operators differ.
func (c *Client) withdrawHeld(ctx context.Context, request, release attest.Digest) error {
	// Verify that release belongs to request, or the coordinator could trick this publisher
	// into withdrawing another release.
	opened, err := fetchOpened(ctx, c.Conn, release)
	if err != nil {
		return err
	}
	if opened.request.Digest() != request {
		return fmt.Errorf("release %v belongs to another request", release)
	}
	withdrawal := attest.Withdrawal{
		Release: release, Role: attest.RolePublisher, By: c.Name, At: attest.At(time.Now()),
		Reason: reason.Held, OnlyRelease: true,
	}
	sealed, err := withdrawal.Seal(c.Key)
	if err != nil {
		return err
	}
	_, err = c.Conn.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: sealed})
	return err
}
