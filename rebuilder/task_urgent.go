package rebuilder

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// yieldPause is how long a task stays away that has made way for an urgent release.
	yieldPause = 2 * time.Second
	// yieldTime is how long tasks make way for one urgent release. Its task arrives within moments,
	// unless this agent refuses it.
	yieldTime = 5 * time.Second
)

// urgency remembers since when an agent has known each urgent release that waits for it.
type urgency struct {
	mu    sync.Mutex
	since map[attest.Digest]time.Time
}

// fresh notes which urgent releases wait, and returns those that tasks still make way for.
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

// yieldsToUrgent reports whether a task must be given back, so that the bus, which delivers in order,
// gets to the task of an urgent release. Without an answer it returns false.
//
// The answer is not signed. A coordinator that lies gains nothing: it could also withhold the task.
func (a *Agent) yieldsToUrgent(ctx context.Context, release attest.Digest) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := a.Bus.Status(ctx, bus.StatusRequest{UrgentFor: a.Name})
	if err != nil || slices.Contains(reply.Urgent, release) {
		return false
	}
	inWork := a.inWork()
	return slices.ContainsFunc(a.urgent.fresh(reply.Urgent), func(urgent attest.Digest) bool { return !slices.Contains(inWork, urgent) })
}
