package health

import (
	"context"
	"sync"
	"time"
)

const (
	// cacheTTL is how long a result is used again, so that many questions cause little work.
	cacheTTL = 500 * time.Millisecond
	// answerTimeout is how long a question waits for a new result. Probes give up after two seconds.
	answerTimeout = 1500 * time.Millisecond
	// checkTimeout bounds the checks themselves.
	checkTimeout = 10 * time.Second
)

// Checking is what [Recent] reports before it has a result.
var Checking = Finding{Level: Stopped, Topic: Process, Text: "the first checks have not finished"}

// Recent runs checks that ask other processes, and may therefore be slow. It is safe for
// concurrent use.
type Recent struct {
	check func(context.Context) []Finding

	mu        sync.Mutex
	findings  []Finding
	updatedAt time.Time
	running   chan struct{} // closed when the checks end; nil if none run
}

// NewRecent returns a [Recent] for check, which is never called concurrently and must end with
// its context.
func NewRecent(check func(context.Context) []Finding) *Recent {
	return &Recent{check: check, findings: []Finding{Checking}}
}

// Findings returns the result of the checks. If they take long, it returns the result before,
// and they go on for the next question. The caller must not change the result.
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

// start returns nil if the last result is fresh, and otherwise what to wait for.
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
