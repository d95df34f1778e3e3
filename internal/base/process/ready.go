package process

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/service/observe"
)

const pollPause = 50 * time.Millisecond

// AwaitReady returns nil when the program that serves health checks at address has started and
// reaches what it needs. Unlike /readyz, it does not wait until the whole installation can sign.
// It returns early if ctx or the process ends, with an error only if ctx did.
func (p *Process) AwaitReady(ctx context.Context, address string) error {
	ticker := time.NewTicker(pollPause)
	defer ticker.Stop()
	for {
		if s, err := observe.Ask(ctx, address); err == nil && s.Started && len(s.Failing) == 0 {
			return nil
		}
		select {
		case <-ticker.C:
		case <-p.exited:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
