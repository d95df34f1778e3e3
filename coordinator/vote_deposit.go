package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// onceStore is the part of a [Store] that keeps state for agents (rebuilder processes) that
// may lose their files between runs, such as those that run the command "once" on a
// schedule. Such an agent deposits an encrypted copy of its statement, so that a later run
// does not sign a second, different statement about the same release.
type onceStore interface {
	// Deposit stores the encrypted statement in d, unless d has none or the rebuilder
	// already has a deposit for the release. It returns the deposit that is then stored. If
	// the rebuilder has already sent a final statement (any but an infrastructure or fetch
	// failure), Deposit stores nothing and returns only Answered.
	//
	// It returns [ErrNotFound] if the release is unknown, is long past its deadline, or
	// does not invite rebuilder.
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
	// NoteSchedule records that a scheduled agent of rebuilder is running now, and will run
	// again after the duration next.
	NoteSchedule(ctx context.Context, rebuilder string, next time.Duration) error
}

// Deposit stores a rebuilder's encrypted statement about a release, as [onceStore.Deposit]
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
