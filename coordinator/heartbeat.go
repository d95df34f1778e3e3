package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/internal/bus"
)

// Heartbeat notes what an agent builds now.
func (c api) Heartbeat(ctx context.Context, rebuilder string, w bus.Working) *bus.Error {
	return c.answerRebuilder(ctx, rebuilder, "heartbeat", c.store.NoteWork(ctx, rebuilder, w))
}
