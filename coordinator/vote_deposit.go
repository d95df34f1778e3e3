package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// onceStore is the part of a [Store] that remembers for agents that may have no spool.
type onceStore interface {
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
	NoteSchedule(ctx context.Context, rebuilder string, next time.Duration) error
}

// Deposit stores a rebuilder's first sealed statement about a release, and says what is stored.
func (c api) Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, *bus.Error) {
	// A vote on the bus may have no deposit: a permanent agent sent it, or the database was restored.
	if err := c.bus.AwaitVotes(ctx); err != nil {
		return bus.Deposited{}, toBusError(err)
	}
	stored, err := c.store.Deposit(ctx, rebuilder, d)
	return stored, c.rebuilderBusError(ctx, rebuilder, "deposit for release "+d.Release.Short(), err)
}

// Schedule notes when a scheduled agent will run again.
func (c api) Schedule(ctx context.Context, rebuilder string, next time.Duration) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "schedule", c.store.NoteSchedule(ctx, rebuilder, next))
}
