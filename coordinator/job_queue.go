package coordinator

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/internal/bus"
)

// jobQueue has the leased jobs of one kind that are in hand, and who waits for one.
type jobQueue struct {
	topic    Topic
	kind     string // release, index or approval
	slots    *semaphore.Weighted
	running  sync.WaitGroup
	changed  *broadcast
	failures failureTracker
}

func newJobQueue(topic Topic, kind string, atOnce int64) *jobQueue {
	return &jobQueue{topic: topic, kind: kind, slots: semaphore.NewWeighted(atOnce), changed: newBroadcast()}
}

// acquireSlots waits for room for one job and takes all that there is.
func (q *jobQueue) acquireSlots(ctx context.Context) (n int, err error) {
	if err := q.slots.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	for n = 1; q.slots.TryAcquire(1); n++ {
	}
	return n, nil
}

// runDueJobs leases jobs while there is room, and starts each, until none is due. A slow job holds
// up nobody else: when one is done, the next is claimed.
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

// await calls read after each change, until it returns no reason to wait or another one than at
// first, or the time is over.
func (q *jobQueue) await(ctx context.Context, seconds int, read func() (waitsFor string, err error)) error {
	timer := time.NewTimer(time.Duration(min(seconds, bus.MaxWait)) * time.Second)
	defer timer.Stop()
	first := ""
	for over := seconds <= 0; ; {
		changed := q.changed.wait() // before reading, so that no change falls between
		reason, err := read()
		first = cmp.Or(first, reason)
		if err != nil || over || reason == "" || reason != first {
			return err
		}
		select {
		case <-changed:
		case <-timer.C:
			over = true
		case <-ctx.Done():
			return bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
	}
}

// withDelay adds to the reason of a wait what keeps entries out of the published log.
func (c *Coordinator) withDelay(reason string) string {
	if delay := c.prover.Delay(); delay != "" {
		return reason + "; the log is " + delay
	}
	return reason
}
