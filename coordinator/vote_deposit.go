package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// onceStore is a [Store] that remembers for agents that may have no spool.
type onceStore interface {
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
	NoteSchedule(ctx context.Context, rebuilder string, next time.Duration) error
}

// onceBus is a [Bus] that knows which votes are not stored yet.
type onceBus interface {
	AwaitVotes(ctx context.Context) error
}

var (
	_ onceBus = (*bus.Conn)(nil)

	errNoDeposits = bus.Errorf(bus.KindInvalid, "this coordinator stores no deposits")
)

// Deposit stores a rebuilder's first sealed statement about a release, and says what is stored.
func (c api) Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, *bus.Error) {
	store, stores := c.store.(onceStore)
	votes, waits := c.bus.(onceBus)
	if !stores || !waits {
		return bus.Deposited{}, errNoDeposits
	}
	// A vote on the bus may have no deposit: a permanent agent sent it, or the database was restored.
	if err := votes.AwaitVotes(ctx); err != nil {
		return bus.Deposited{}, answer(err)
	}
	stored, err := store.Deposit(ctx, rebuilder, d)
	return stored, c.answerRebuilder(ctx, rebuilder, "deposit for release "+d.Release.Short(), err)
}

// Schedule notes when a scheduled agent will run again.
func (c api) Schedule(ctx context.Context, rebuilder string, next time.Duration) *bus.Error {
	store, stores := c.store.(onceStore)
	if !stores {
		return errNoDeposits
	}
	return c.answerRebuilder(ctx, rebuilder, "schedule", store.NoteSchedule(ctx, rebuilder, next))
}
