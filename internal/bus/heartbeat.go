package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Working is what an agent builds at the moment. It says so from time to time, so that
// people see which releases wait in its queue, and that it is there.
type Working struct {
	Agent    string          `json:"agent"`    // any name that no other agent of the rebuilder has, 1 to 64 bytes
	Releases []attest.Digest `json:"releases"` // at most MaxWorking
}

// WorkingPause is the longest time between two messages about what an agent builds, and
// MaxWorking is how many releases one can name.
const (
	WorkingPause = 30 * time.Second
	MaxWorking   = 256
)

func (w *Working) check() *Error {
	if n := len(w.Releases); n > MaxWorking {
		return Errorf(KindInvalid, "agent builds %d releases, at most %d allowed", n, MaxWorking)
	}
	const longest = 64
	if n := len(w.Agent); n < 1 || n > longest {
		return Errorf(KindInvalid, "agent has a name of %d bytes, 1 to %d allowed", n, longest)
	}
	return nil
}

// Heartbeat reports that an agent is running, and what it builds. Send one at least every
// [WorkingPause].
func (c ExplainClient) Heartbeat(ctx context.Context, w Working) error {
	_, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Working: &w})
	return err
}
