package coordinator

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/internal/bus"
)

// jobQueue tracks this replica's running signing jobs of one kind, and limits their number.
// The pending jobs themselves are in the store. It is unrelated to the queue of release
// requests.
type jobQueue struct {
	// topic labels the queue's failures in the metrics.
	topic Topic
	kind  string // release, index or approval
	// slots has one unit for each job that may run concurrently.
	slots   *semaphore.Weighted
	running sync.WaitGroup
	// changed wakes the callers of await.
	changed  *broadcast
	failures failureTracker
}

func newJobQueue(topic Topic, kind string, atOnce int64) *jobQueue {
	return &jobQueue{topic: topic, kind: kind, slots: semaphore.NewWeighted(atOnce), changed: newBroadcast()}
}

// acquireSlots waits for one free slot, also acquires all other free slots, and returns
// their number.
func (q *jobQueue) acquireSlots(ctx context.Context) (n int, err error) {
	if err := q.slots.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	for n = 1; q.slots.TryAcquire(1); n++ {
	}
	return n, nil
}

// runDueJobs claims as many jobs as q has free slots, and calls do for each in a new
// goroutine. It repeats that whenever a slot is free, so a slow job does not block the
// others. It returns when no job is due, without waiting for the running jobs.
func runDueJobs[J any](ctx context.Context, q *jobQueue, claim func(ctx context.Context, limit int, lease time.Duration) ([]J, error), do func(J)) error {
	for {
		room, err := q.acquireSlots(ctx)
		if err != nil {
			return err
		}
		claimed, err := claim(ctx, room, leaseTime)
		q.slots.Release(int64(room - len(claimed)))
		if err != nil || len(claimed) == 0 {
			return err
		}
		for _, j := range claimed {
			q.running.Go(func() {
				defer q.slots.Release(1)
				do(j)
			})
		}
	}
}

// await implements a long poll. It calls read at once and after each change. read returns
// the reason why the polled request is still waiting, or "" if it is finished. await
// returns when read fails, when the reason is empty or differs from the first one, when ctx
// ends, or when seconds have passed. seconds is capped at [bus.MaxWait].
func (q *jobQueue) await(ctx context.Context, seconds int, read func() (waitsFor string, err error)) error {
	timer := time.NewTimer(time.Duration(min(seconds, bus.MaxWait)) * time.Second)
	defer timer.Stop()
	firstReason := ""
	for timedOut := seconds <= 0; ; {
		changed := q.changed.wait() // subscribe before reading, so that no change is missed
		reason, err := read()
		firstReason = cmp.Or(firstReason, reason)
		if err != nil || timedOut || reason == "" || reason != firstReason {
			return err
		}
		select {
		case <-changed:
		case <-timer.C:
			timedOut = true
		case <-ctx.Done():
			return bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
	}
}

// withDelay returns reason, followed by the cause of any delay in publishing the log.
func (c *Coordinator) withDelay(reason string) string {
	if delay := c.prover.Delay(); delay != "" {
		return reason + "; the log is " + delay
	}
	return reason
}
