package rebuilder

import (
	"context"
	"log/slog"
	"sync"
)

// halt records that an agent has stopped building and signing, because the admins signed a
// policy that this program cannot read. That policy is stored in the spool, the agent's
// state directory, so the halt survives a restart.
type halt struct {
	once sync.Once
	done chan struct{} // closed once why is set
	why  error
}

// halt stops all work, until a newer version of the program is started on the spool.
func (a *Agent) halt(why error) {
	a.halted.once.Do(func() {
		a.halted.why = why
		close(a.halted.done)
		a.metrics.halted.Set(1)
		a.Log.Error("halted, nothing is built or signed", slog.Any("reason", why))
	})
}

// Ready returns nil, or the reason why the agent has halted.
func (a *Agent) Ready(context.Context) error {
	select {
	case <-a.halted.done:
		return a.halted.why
	default:
		return nil
	}
}

// untilHalted blocks until ctx ends or the agent halts. On a halt, it calls endBuilds and
// returns the reason.
func (a *Agent) untilHalted(ctx context.Context, endBuilds func()) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-a.halted.done:
		endBuilds()
		return a.halted.why
	}
}
