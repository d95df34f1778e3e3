package retry_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
)

func TestPausesGrowUpToTheLongestAndBeginAgain(t *testing.T) {
	pauses := retry.Pauses{First: time.Second, Longest: 5 * time.Second}
	for range 2 {
		for i, bound := range []time.Duration{1, 2, 4, 5, 5} {
			if got := pauses.Next(); got < bound*time.Second/2 || got > bound*time.Second {
				t.Errorf("pause %d is %v, want at least half of %v s and not more", i+1, got, int64(bound))
			}
		}
		pauses.Reset()
	}
}

func TestWaitingEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pauses := retry.Pauses{First: time.Minute, Longest: time.Minute}
		if err := pauses.Wait(t.Context()); err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := pauses.Wait(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the end of the context: %v", err)
		}
	})
}

func TestBackoffDoublesWithoutOverflow(t *testing.T) {
	for doublings, want := range map[int]time.Duration{-1: 3, 0: 3, 2: 12, 3: 20, 1000: 20} {
		if got := retry.Backoff(3, 20, doublings); got != want {
			t.Errorf("after %d doublings: got %v, want %v", doublings, got, want)
		}
	}
}
