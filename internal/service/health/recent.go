package health

import (
	"context"
	"sync"
	"time"
)

const (
	// cacheTTL is how long a result is reused, so that frequent requests cause little work.
	cacheTTL = 500 * time.Millisecond
	// answerTimeout is how long a request waits for a new result. Probes give up after two
	// seconds.
	answerTimeout = 1500 * time.Millisecond
	// checkTimeout bounds the checks themselves.
	checkTimeout = 10 * time.Second
)

// Checking is the finding that [Recent] returns until the first checks have finished.
var Checking = Finding{Level: Stopped, Topic: Process, Text: "the first checks have not finished"}

// Recent runs health checks that query other processes and may therefore be slow, and
// caches their latest result, a list of [Finding]. It is safe for concurrent use.
type Recent struct {
	check func(context.Context) []Finding

	mu        sync.Mutex
	findings  []Finding
	updatedAt time.Time
	running   chan struct{} // closed when the checks finish; nil while they are not running
}

// NewRecent returns a [Recent] that calls check. check is never called concurrently, and
// must return when its context is done.
func NewRecent(check func(context.Context) []Finding) *Recent {
	return &Recent{check: check, findings: []Finding{Checking}}
}

// Findings returns the result of the checks, and runs them again if the cached result is
// stale. If they take too long, it returns the previous result, and the checks continue in
// the background for a later call. The caller must not change the result.
func (r *Recent) Findings(ctx context.Context) []Finding {
	if done := r.start(ctx); done != nil {
		ctx, cancel := context.WithTimeout(ctx, answerTimeout)
		defer cancel()
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.findings
}

// start starts the checks, unless they are running or the cached result is fresh. It
// returns a channel that is closed when they finish, or nil if the result is fresh.
func (r *Recent) start(ctx context.Context) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running != nil || time.Since(r.updatedAt) < cacheTTL {
		return r.running
	}
	r.running = make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
		defer cancel()
		findings := r.check(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		close(r.running)
		r.findings = findings
		r.updatedAt = time.Now()
		r.running = nil
	}()
	return r.running
}
