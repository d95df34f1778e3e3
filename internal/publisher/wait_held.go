package publisher

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// withdrawHeld ends the held release of request, and blocks none of its files.
//
// A held release cannot be signed in this attempt, and hides who differs until its last attempt has ended,
// which takes days. The withdrawal lifts that embargo at once.
func (c *Client) withdrawHeld(ctx context.Context, request, release attest.Digest) error {
	// The coordinator must not be able to have another release of this publisher withdrawn.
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
