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
	// lastHeartbeatTime is how long a stopping agent tries to send its final heartbeat.
	lastHeartbeatTime = time.Second
	// nameFile is the file in the spool (the agent's state directory) that stores the
	// agent's name. nameLength is the length of that name.
	nameFile   = "agent"
	nameLength = 8
)

var isAgentName = regexp.MustCompile(`^[a-z2-7]{8}$`).Match

// agentName returns the name that distinguishes this agent from the other agents of its
// rebuilder. The name is stored in the spool, so that a restart does not leave an agent
// that appears to be missing. It is random, because it is public.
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

// startHeartbeats periodically reports that the agent is running and what it is building,
// until stop is called. Like builds, heartbeats continue after ctx has ended. They do not
// influence any decision.
func (a *Agent) startHeartbeats(ctx context.Context, name string) (stop func()) {
	// Heartbeats use the bus service that also receives the logs of builds. If the agent
	// has no [Config.Explainer] for those uploads, it reaches the service through a.Bus.
	var conn bus.Explainer = a.Bus
	if a.Explainer != nil {
		conn = a.Explainer
	}
	a.Log.InfoContext(ctx, "sending heartbeats", slog.String("agent", name))
	// stop ends loopCtx at once, but sendCtx only after lastHeartbeatTime. A canceled
	// heartbeat that is already in flight could otherwise arrive after the final one.
	sendCtx, abort := context.WithCancel(context.WithoutCancel(ctx))
	loopCtx, cancel := context.WithCancel(sendCtx)
	send := func(stopped bool) error {
		// Frequent promises a heartbeat at least every health.ReportPause, so that the
		// coordinator can notice sooner when the agent is gone.
		state := &bus.AgentState{Version: a.Version, Slots: a.Slots, FreeBytes: a.freeBytes(), Stopped: stopped, Frequent: true}
		state.WrongKey = !stopped && a.CheckKey(loopCtx) != nil
		err := bus.ExplainClient{Conn: conn, Rebuilder: a.Name}.Heartbeat(sendCtx, bus.Working{Agent: name, Releases: a.activeReleases(), State: state})
		if err != nil {
			a.Log.DebugContext(sendCtx, "sending the heartbeat failed", slog.Any("reason", err))
		}
		return err
	}
	var sender sync.WaitGroup
	sender.Go(func() {
		for loopCtx.Err() == nil {
			// awaitChange waits one second longer than pause, so even a pause of 0 does
			// not make this a busy loop.
			pause := retry.Jitter(health.ReportPause - time.Second)
			if bus.KindOf(send(false)) == bus.KindUnavailable {
				pause = 0 // the coordinator may be starting, or another replica may respond
			}
			a.awaitChange(loopCtx, pause)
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

// awaitChange waits for one second, and then until [Agent.workChanged] has been called or
// pause has elapsed. It returns early if ctx ends.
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

// freeBytes returns the free space on the fullest disk. It is rounded down, so that it does
// not reveal the size of an output that is still secret.
func (a *Agent) freeBytes() int64 {
	const unit = 16 << 20
	return health.FreeBytes(append([]string{a.Spool.dir}, a.Directories...)...) / unit * unit
}

// activeReleases returns the releases that the agent is working on.
func (a *Agent) activeReleases() []attest.Digest {
	a.mu.Lock()
	defer a.mu.Unlock()
	var releases []attest.Digest
	for _, work := range a.busy {
		releases = append(releases, work.release)
	}
	return releases
}

// workChanged makes the agent send its next heartbeat early.
func (a *Agent) workChanged() {
	select {
	case a.busyChanged <- struct{}{}:
	default: // a signal is already pending
	}
}
