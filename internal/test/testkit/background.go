package testkit

import (
	"context"
	"sync"
	"testing"
)

// Background runs work in a goroutine until the test ends or stop is called. Both cancel
// its context and wait for it to return. If work returns an error before that, the test
// fails.
func Background(t testing.TB, work func(context.Context) error) (stop func()) {
	t.Helper()
	// Not the test's context: cleanups that were registered later may still need the work.
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() {
		if err := work(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("work ended: %v", err)
		}
	})
	stop = sync.OnceFunc(func() { cancel(); ended.Wait() })
	t.Cleanup(stop)
	return stop
}
