package rebuilder

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// lastHeartbeatTime is how long an agent that stops tries to say so.
	lastHeartbeatTime = time.Second
	// nameFile is where the spool stores the agent's name, and nameLength how long that is.
	nameFile   = "agent"
	nameLength = 8
)

var isAgentName = regexp.MustCompile(`^[a-z2-7]{8}$`).Match

// agentName returns the name that tells this agent from others of its rebuilder. It stays the same
// after a restart, which therefore leaves no missing agent behind. It is random, since it is public.
func (a *Agent) agentName(ctx context.Context) string {
	path := filepath.Join(a.Spool.dir, nameFile)
	if stored, err := os.ReadFile(path); err == nil && isAgentName(stored) {
		return string(stored)
	}
	name := strings.ToLower(rand.Text()[:nameLength])
	if err := durable.Replace(path, []byte(name), fileMode); err != nil {
		a.Log.WarnContext(ctx, "storing the name of this process failed, it changes at the next restart", slog.Any("reason", err))
	}
	return name
}

// startHeartbeats lets people see that the agent runs, and what it builds, until stop is called. They go
// on after ctx has ended, as builds do. No decision depends on them.
func (a *Agent) startHeartbeats(ctx context.Context, name string) (stop func()) {
	var conn bus.Explainer = a.Bus
	if a.Explainer != nil {
		conn = a.Explainer
	}
	a.Log.InfoContext(ctx, "sending heartbeats", slog.String("agent", name))
	// A heartbeat that is under way is not cancelled by stop, or it could arrive after the last one.
	sending, abort := context.WithCancel(context.WithoutCancel(ctx))
	running, cancel := context.WithCancel(sending)
	send := func(stopped bool) error {
		state := &bus.AgentState{Version: a.Version, Slots: a.Slots, FreeBytes: a.freeBytes(), Stopped: stopped, Frequent: true}
		state.WrongKey = !stopped && a.CheckKey(running) != nil
		err := bus.ExplainClient{Conn: conn, Rebuilder: a.Name}.Heartbeat(sending, bus.Working{Agent: name, Releases: a.activeReleases(), State: state})
		if err != nil {
			a.Log.DebugContext(sending, "sending the heartbeat failed; older coordinators do not accept it", slog.Any("reason", err))
		}
		return err
	}
	var sender sync.WaitGroup
	sender.Go(func() {
		for running.Err() == nil {
			pause := retry.Jitter(health.ReportPause - time.Second)
			if bus.KindOf(send(false)) == bus.KindUnavailable {
				pause = 0 // the coordinator may be starting, or another one answers
			}
			a.awaitChange(running, pause)
		}
		_ = send(true) // without it, the agent is reported as missing later
	})
	return func() {
		cancel()
		limit := time.AfterFunc(lastHeartbeatTime, abort)
		sender.Wait()
		limit.Stop()
		abort()
	}
}

// awaitChange waits for a second, and then until the work changes or a pause is over.
func (a *Agent) awaitChange(ctx context.Context, pause time.Duration) {
	if retry.Sleep(ctx, time.Second) != nil {
		return
	}
	select {
	case <-ctx.Done():
	case <-a.busyChanged:
	case <-time.After(pause):
	}
}

// freeBytes returns the space on the fullest disk. It is rounded down, so that it does not tell the
// size of an output under embargo.
func (a *Agent) freeBytes() int64 {
	const unit = 16 << 20
	return health.FreeBytes(append([]string{a.Spool.dir}, a.Directories...)...) / unit * unit
}

func (a *Agent) activeReleases() []attest.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	var releases []attest.Digest
	for _, work := range a.busy {
		releases = append(releases, work.release)
	}
	return releases
}

func (a *Agent) workChanged() {
	select {
	case a.busyChanged <- struct{}{}:
	default: // it will be told anyway
	}
}
