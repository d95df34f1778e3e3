package testkit

import (
	"errors"
	"testing"
	"time"
)

// Patience is the timeout for waits in tests. It exists to end a test that hangs, and is
// not a requirement on speed.
const Patience = 3 * time.Minute

// The pause between two checks grows, so that a short wait ends soon and a long one leaves the
// processor to others.
const (
	firstPause = 2 * time.Millisecond
	maxPause   = 100 * time.Millisecond
)

// Await calls check until it returns nil. After [Patience] it fails the test with the last
// error, which should describe the state that check found. what names the awaited event.
func Await(t testing.TB, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for pause := firstPause; ; pause = min(pause*3/2, maxPause) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %v, still waiting for: %s: %v", Patience, what, err)
		}
		<-time.After(pause)
	}
}

// Eventually is like [Await] for a boolean condition.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Await(t, what, func() error {
		if !holds() {
			return errors.New("it did not happen")
		}
		return nil
	})
}
