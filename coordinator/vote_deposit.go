package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// Deposit stores a rebuilder's encrypted statement about a release, as [Store.Deposit]
// describes.
func (c api) Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, *bus.Error) {
	// First wait until the votes on the bus are stored, so that the store knows of them.
	// Such a vote may have no deposit, for example because an agent of an earlier version
	// sent it, or because the database was restored.
	if err := c.bus.AwaitVotes(ctx); err != nil {
		return bus.Deposited{}, toBusError(err)
	}
	stored, err := c.store.Deposit(ctx, rebuilder, d)
	return stored, c.rebuilderBusError(ctx, rebuilder, "deposit for release "+d.Release.Short(), err)
}

// Schedule records when a scheduled agent will run again.
func (c api) Schedule(ctx context.Context, rebuilder string, next time.Duration) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "schedule", c.store.NoteSchedule(ctx, rebuilder, next))
}
