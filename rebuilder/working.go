package rebuilder

import (
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
)

// sendHeartbeats says what is built here: when it changes, but at most once a second, and from time
// to time, so that people see that the agent is there. Nothing depends on it.
func (a *Agent) sendHeartbeats(ctx context.Context) error {
	name := rand.Text()
	pauses := retry.Pauses{First: time.Second, Longest: bus.WorkingPause}
	for {
		pause := retry.Jitter(bus.WorkingPause)
		if err := a.explainClient().Heartbeat(ctx, bus.Working{Agent: name, Releases: a.inWork()}); err == nil {
			pauses.Reset()
		} else if ctx.Err() == nil {
			pause = pauses.Next() // the coordinator may be starting
			a.Log.DebugContext(ctx, "sending the heartbeat failed; older coordinators do not accept it", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

func (a *Agent) inWork() []attest.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.busy))
}

func (a *Agent) workChanged() {
	select {
	case a.changed <- struct{}{}:
	default: // it will be told anyway
	}
}
