package rebuilder

import (
	"context"
	"log/slog"
	"sync"
)

// halt is why an agent builds and signs nothing any more: the admins signed a
// policy that this program cannot read. The spool remembers it.
type halt struct {
	once sync.Once
	done chan struct{} // closed once why is there
	why  error
}

// halt ends all work until a later program is started on the spool.
func (a *Agent) halt(why error) {
	a.halted.once.Do(func() {
		a.halted.why = why
		close(a.halted.done)
		a.metrics.halted.Set(1)
		a.Log.Error("halted, nothing is built or signed", slog.Any("reason", why))
	})
}

// Ready reports why the agent does nothing, if it has halted.
func (a *Agent) Ready(context.Context) error {
	select {
	case <-a.halted.done:
		return a.halted.why
	default:
		return nil
	}
}

// untilHalted returns an error when the agent halts, after it has ended the builds.
func (a *Agent) untilHalted(ctx context.Context, endBuilds func()) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-a.halted.done:
		endBuilds()
		return a.halted.why
	}
}
