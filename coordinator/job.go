package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// leaseTime is how long a dead or frozen coordinator delays a decision or a signature. One
	// that works extends its leases every extendPause, so several extensions may fail.
	leaseTime   = 10 * time.Second
	extendPause = 2 * time.Second

	longestRetry = 10 * time.Second
)

// job is a leased step towards the signatures of a release, an index or an approval.
type job struct {
	id       attest.Digest
	attempts int // at this step, this one included
	// certificate is set for a release, which has a job for each.
	certificate string
	// mayDecideAgain says that a conflict is answered with another decision.
	mayDecideAgain bool

	// step asks the signer, and stores the answer, which ends the lease.
	step func(context.Context) error
	// retry moves the end of the lease; with anew it drops the decision. An empty reason keeps the last one.
	retry func(ctx context.Context, reason string, at time.Time, redecide bool) error
	// refuse ends the job unsigned.
	refuse func(ctx context.Context, why error) error
}

// runLeased does a job's step. If that fails, it puts the job back or ends it, with the reason.
func (c *Coordinator) runLeased(ctx context.Context, q *jobQueue, j job) {
	log := c.log.With(slog.Any(q.kind, j.id))
	held, release := c.holdLease(ctx, func(ctx context.Context, until time.Time) error { return j.retry(ctx, "", until, false) })
	err := j.step(held)
	lost := errors.Is(context.Cause(held), ErrFenced)
	release()
	switch {
	case err == nil:
		q.failures.recordSuccess(j)
	case lost:
		err = ErrFenced
	case !errors.Is(err, ErrFenced) && !errors.Is(err, ErrUnavailable) && ctx.Err() == nil:
		log.WarnContext(ctx, "not signed", slog.Any("kind", toBusError(err).Kind), slog.Any("reason", err))
		err = c.retryOrRefuse(ctx, q, j, err)
	}
	switch {
	case errors.Is(err, ErrFenced):
		log.WarnContext(ctx, "lease lost to another worker")
	case err != nil && ctx.Err() == nil:
		c.metrics.failures.WithLabelValues(string(q.topic)).Inc()
		log.WarnContext(ctx, "signing interrupted, retrying when the lease ends", slog.Any("reason", err))
	}
}

// retryOrRefuse stores what follows from a failed step. Its error is the store's.
func (c *Coordinator) retryOrRefuse(ctx context.Context, q *jobQueue, j job, why error) error {
	kind := toBusError(why).Kind
	c.metrics.unsigned.WithLabelValues(string(kind)).Inc()
	if q.failures.countSilence(j, why) {
		return j.refuse(ctx, bus.Errorf(bus.KindDenied,
			"the signer did not answer about this %s %d times; check its log for a crash, then submit the %[1]s again", q.kind, maxSilentAttempts))
	}
	redecide := kind == bus.KindConflict && j.mayDecideAgain
	if !redecide && q.failures.countFailure(j, why) {
		return j.refuse(ctx, why)
	}
	pause := retry.Backoff(firstPause, longestRetry, j.attempts)
	if isRefusal(why) { // it was not final, and the next try tells
		pause = notReadyPause
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	return j.retry(ctx, "not signed yet: "+why.Error(), now.Add(retry.Jitter(pause)), redecide)
}

// holdLease extends a lease of [leaseTime] until it is released. The context it
// returns ends if the lease is lost, with [ErrFenced] as its cause.
func (c *Coordinator) holdLease(ctx context.Context, extend func(ctx context.Context, until time.Time) error) (held context.Context, release func()) {
	held, lose := context.WithCancelCause(ctx)
	var extending sync.WaitGroup
	extending.Go(func() {
		ticker := time.NewTicker(extendPause)
		defer ticker.Stop()
		for {
			select {
			case <-held.Done():
				return
			case <-ticker.C:
			}
			if !c.able() {
				continue
			}
			now, err := c.store.Now(held)
			if err == nil {
				err = extend(held, now.Add(leaseTime))
			}
			if errors.Is(err, ErrFenced) {
				lose(err)
			}
		}
	})
	return held, func() {
		lose(nil)
		extending.Wait()
	}
}

// retryStore stores what the signer made. While the database is away it keeps it:
// asking the signer again would have the device sign a second time.
func (c *Coordinator) retryStore(ctx context.Context, store func() error) error {
	pauses := retry.Pauses{First: firstPause, Longest: extendPause}
	for {
		err := store()
		if !errors.Is(err, ErrUnavailable) {
			return err
		}
		c.log.WarnContext(ctx, "storing signatures failed, retrying", slog.Any("reason", err))
		if pauses.Wait(ctx) != nil {
			return err
		}
	}
}
