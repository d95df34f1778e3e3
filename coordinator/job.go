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
	// leaseTime is the length of a lease, and so the time for which a crashed or frozen
	// coordinator can delay a decision or a signature. A working coordinator extends its
	// leases every extendPause, so a lease survives several failed extensions.
	leaseTime   = 10 * time.Second
	extendPause = 2 * time.Second

	// longestRetry is the longest backoff between two attempts at a job.
	longestRetry = 10 * time.Second
)

// job is one step towards signing a release, an index or an approval. A coordinator replica
// leases the step from the store, so that other replicas leave it alone. job hides the
// differences between the three kinds from [Coordinator.runLeased].
type job struct {
	id       attest.Digest
	attempts int // how often this step was leased, this time included
	// certificate is the fingerprint of the signing certificate. It is set only for a
	// release, which has one job per certificate.
	certificate string
	// mayDecideAgain is true if an error of kind [bus.KindConflict] should lead to a new
	// decision instead of a refusal.
	mayDecideAgain bool

	// step calls the signer and stores the result, which ends the lease.
	step func(context.Context) error
	// retry moves the end of the lease to retryAt, when the job can be claimed again. If
	// redecide is true, it discards the decision. An empty reason keeps the stored
	// reason.
	retry func(ctx context.Context, reason string, retryAt time.Time, redecide bool) error
	// refuse ends the job unsigned.
	refuse func(ctx context.Context, why error) error
}

// runLeased runs j.step, and extends the lease while it runs. If the step fails, runLeased
// schedules a retry or refuses the job. If the lease is lost, the database is unavailable
// or ctx ends, it records nothing, and the job can be claimed again when its lease expires.
func (c *Coordinator) runLeased(ctx context.Context, q *jobQueue, j job) {
	log := c.log.With(slog.Any(q.kind, j.id))
	// With an empty reason and without redecide, j.retry only extends the lease.
	leaseCtx, stopHolding := c.holdLease(ctx, func(ctx context.Context, until time.Time) error { return j.retry(ctx, "", until, false) })
	err := j.step(leaseCtx)
	lost := errors.Is(context.Cause(leaseCtx), ErrFenced)
	stopHolding()

	// Record the outcome of the step.
	switch {
	case err == nil:
		q.failures.recordSuccess(j)
	// The step was canceled because the lease was lost, whatever its error says.
	case lost:
		err = ErrFenced
	// The step itself failed: the lease is not lost, the database is available, and the
	// coordinator is not stopping.
	case !errors.Is(err, ErrFenced) && !errors.Is(err, ErrUnavailable) && ctx.Err() == nil:
		log.WarnContext(ctx, "not signed", slog.Any("kind", toBusError(err).Kind), slog.Any("reason", err))
		err = c.retryOrRefuse(ctx, q, j, err)
	}

	// If err is still set, no outcome was stored.
	switch {
	case errors.Is(err, ErrFenced):
		log.WarnContext(ctx, "lease lost to another worker")
	case err != nil && ctx.Err() == nil:
		c.metrics.failures.WithLabelValues(string(q.topic)).Inc()
		log.WarnContext(ctx, "signing interrupted, retrying when the lease ends", slog.Any("reason", err))
	}
}

// retryOrRefuse handles a step that failed with the error why. It refuses the job if the
// failure is final, and otherwise schedules a retry. It returns any error from the store.
func (c *Coordinator) retryOrRefuse(ctx context.Context, q *jobQueue, j job, why error) error {
	kind := toBusError(why).Kind
	c.metrics.unsigned.WithLabelValues(string(kind)).Inc()
	// countSilence and countFailure record the failure, and report whether to give up.
	if q.failures.countSilence(j, why) {
		return j.refuse(ctx, bus.Errorf(bus.KindDenied,
			"the signer did not answer about this %s %d times; check its log for a crash, then submit the %[1]s again", q.kind, maxSilentAttempts))
	}
	// A conflict that a new decision may resolve does not count as a failure.
	redecide := kind == bus.KindConflict && j.mayDecideAgain
	if !redecide && q.failures.countFailure(j, why) {
		return j.refuse(ctx, why)
	}
	pause := retry.Backoff(firstPause, longestRetry, j.attempts)
	// A release is given up only after several refusals in a row, so retry soon.
	if isRefusal(why) {
		pause = notReadyPause
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	return j.retry(ctx, "not signed yet: "+why.Error(), now.Add(retry.Jitter(pause)), redecide)
}

// holdLease calls extend periodically to renew a lease for [leaseTime], until stopHolding
// is called. It skips renewals while this replica is unable to work, so that another can
// take over. If extend reports that the lease is lost, leaseCtx is canceled with the
// cause [ErrFenced].
func (c *Coordinator) holdLease(ctx context.Context, extend func(ctx context.Context, until time.Time) error) (leaseCtx context.Context, stopHolding func()) {
	leaseCtx, lose := context.WithCancelCause(ctx)
	var extending sync.WaitGroup
	extending.Go(func() {
		ticker := time.NewTicker(extendPause)
		defer ticker.Stop()
		for {
			select {
			case <-leaseCtx.Done():
				return
			case <-ticker.C:
			}
			if !c.able() {
				continue
			}
			now, err := c.store.Now(leaseCtx)
			if err == nil {
				err = extend(leaseCtx, now.Add(leaseTime))
			}
			if errors.Is(err, ErrFenced) {
				lose(err)
			}
		}
	})
	return leaseCtx, func() {
		lose(nil)
		extending.Wait()
	}
}

// retryStore calls store, and retries with backoff while the database is unavailable, until
// ctx ends. Use it to store signatures: giving up would make the HSM sign a second time.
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
