// Package retry provides exponential backoff with jitter.
//
// Create a [Pauses], and call [Pauses.Wait] after each failure.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Pauses is the state of an exponential backoff. The upper bound of a pause starts at First
// and doubles each time, up to Longest. Each pause is random between half the bound and the
// whole bound, so that clients do not all return at once after a server's outage.
type Pauses struct {
	First, Longest time.Duration

	bound time.Duration // upper bound of the previous pause
}

// Next returns the length of the next pause, and advances the backoff.
func (p *Pauses) Next() time.Duration {
	p.bound = min(max(2*p.bound, p.First), p.Longest)
	return Jitter(p.bound)
}

// Wait sleeps for the next pause. If ctx ends first, it returns ctx.Err().
func (p *Pauses) Wait(ctx context.Context) error { return Sleep(ctx, p.Next()) }

// Reset begins again with the first pause. Call it after a success.
func (p *Pauses) Reset() { p.bound = 0 }

// Backoff returns first times 2 to the power of doublings, but at most longest. It is for
// callers that store the number of attempts, and adds no [Jitter].
func Backoff(first, longest time.Duration, doublings int) time.Duration {
	pause := first
	for ; doublings > 0 && pause < longest; doublings-- {
		pause *= 2
	}
	return min(pause, longest)
}

// Jitter returns a time between half of d and d, at random.
func Jitter(d time.Duration) time.Duration {
	return d - rand.N(d/2+1) //nolint:gosec // spreads load, guards nothing
}

// Sleep waits for the duration d. If ctx ends first, it returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
