package observe

import (
	"context"
	"time"
)

const pollPause = 50 * time.Millisecond

// AwaitReady returns nil when the program that serves health checks at address has started and
// reaches what it needs. Unlike /readyz, it does not wait until the whole installation can sign.
// It returns early with an error if ctx ends, and with nil if exited is closed.
func AwaitReady(ctx context.Context, address string, exited <-chan struct{}) error {
	ticker := time.NewTicker(pollPause)
	defer ticker.Stop()
	for {
		if s, err := Ask(ctx, address); err == nil && s.Started && len(s.Failing) == 0 {
			return nil
		}
		select {
		case <-ticker.C:
		case <-exited:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
