package dashboard

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPagesShowTheOldNumbersWhileNewOnesAreMade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := valueCache[int]{fresh: 5 * time.Second, usable: time.Minute}
		n := 0
		read := func(ctx context.Context) (*int, error) {
			<-time.After(time.Second)
			n++
			made := n
			return &made, ctx.Err()
		}
		want := func(value int, took time.Duration) {
			t.Helper()
			started := time.Now()
			got, err := r.get(t.Context(), read)
			if err != nil || *got != value || time.Since(started) != took {
				t.Errorf("got %v, %v after %v, want %d after %v", got, err, time.Since(started), value, took)
			}
		}
		want(1, time.Second)
		want(1, 0)
		<-time.After(5 * time.Second)
		want(1, 0)
		want(1, 0) // it is being made
		<-time.After(time.Second)
		synctest.Wait()
		want(2, 0)
		<-time.After(time.Minute)
		want(3, time.Second)
		<-time.After(time.Hour)
		if _, err := r.get(t.Context(), func(context.Context) (*int, error) { return nil, context.DeadlineExceeded }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an error that stays: %v", err)
		}
	})
}

func TestNobodyWaitsForAPageLongerThanItsRequestMayTake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var r valueCache[int]
		hangs := func(ctx context.Context) (*int, error) { // as a database that is away
			<-ctx.Done()
			return nil, ctx.Err()
		}
		var all sync.WaitGroup
		started := time.Now()
		for range 10 {
			all.Go(func() {
				if _, err := r.get(t.Context(), hangs); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v, want the error of the database", err)
				}
			})
		}
		all.Wait()
		if took := time.Since(started); took != requestTime {
			t.Errorf("ten requests at the same time took %v, want %v", took, requestTime)
		}
	})
}

func TestNothingThatWasReadBeforeAChangeIsShownAfterIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := valueCache[int]{fresh: time.Hour, usable: time.Hour}
		reading := func(n int, takes time.Duration) func(context.Context) (*int, error) {
			return func(context.Context) (*int, error) {
				<-time.After(takes)
				return &n, nil
			}
		}
		var slow sync.WaitGroup
		slow.Go(func() { _, _ = r.get(t.Context(), reading(1, time.Second)) })
		synctest.Wait()
		r.invalidate()
		for range 2 { // while the earlier reading goes on, and after it
			if got, err := r.get(t.Context(), reading(2, 0)); err != nil || *got != 2 {
				t.Errorf("got %v, %v, want what was read after the change", got, err)
			}
			slow.Wait()
		}
	})
}
