package rebuilder

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// A publisher can mark a release as urgent, so that it is built first. The bus delivers
// tasks in order. So the agent (the rebuilder's process) yields: it returns other tasks to
// the bus until it gets the urgent one.
const (
	// yieldPause is the delay before the bus redelivers a task that has yielded to an
	// urgent release.
	yieldPause = 2 * time.Second
	// yieldTime is how long tasks yield to one urgent release. The urgent task normally
	// arrives at once; the limit matters if this agent refuses it.
	yieldTime = 5 * time.Second
)

// urgency records when the agent first learned of each urgent release that is waiting for
// it.
type urgency struct {
	mu    sync.Mutex
	since map[attest.Digest]time.Time
}

// fresh replaces the set of urgent releases with waiting, and returns those that the agent
// has known for less than yieldTime.
func (u *urgency) fresh(waiting []attest.Digest) (fresh []attest.Digest) {
	u.mu.Lock()
	defer u.mu.Unlock()
	since := map[attest.Digest]time.Time{}
	for _, release := range waiting {
		first, known := u.since[release]
		if !known {
			first = time.Now()
		}
		since[release] = first
		if time.Since(first) < yieldTime {
			fresh = append(fresh, release)
		}
	}
	u.since = since
	return fresh
}

// yieldsToUrgent reports whether the task of release should be returned to the bus. That is
// so if release is not urgent itself, and an urgent release is waiting that this agent is
// not working on and has known for less than yieldTime. It returns false if the coordinator
// does not respond.
//
// The response is not signed. A coordinator that lies gains nothing, because it could also
// withhold the task.
func (a *Agent) yieldsToUrgent(ctx context.Context, release attest.Digest) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := a.Bus.Status(ctx, bus.StatusRequest{UrgentFor: a.Name})
	if err != nil || slices.Contains(reply.Urgent, release) {
		return false
	}
	active := a.activeReleases()
	return slices.ContainsFunc(a.urgent.fresh(reply.Urgent), func(urgent attest.Digest) bool { return !slices.Contains(active, urgent) })
}
