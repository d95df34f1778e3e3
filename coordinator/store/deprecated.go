package store

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Evaluate judges due releases, and then leases closed ones if lease is not zero.
//
// Deprecated: use [Writer.EvaluateDue] and [Writer.ClaimUndecided].
func (w *Writer) Evaluate(ctx context.Context, limit int, lease time.Duration, judge func(coordinator.Case, attest.Time) coordinator.Transition) (n int, closed []coordinator.Undecided, err error) {
	n, err = w.EvaluateDue(ctx, limit, judge)
	if err == nil && lease > 0 {
		closed, err = w.ClaimUndecided(ctx, limit, lease)
	}
	return n, closed, err
}

// Undecide ends a lease without a decision. If expire is true, it expires the release, and
// retry permits another attempt. Otherwise it postpones the release until retryAt.
//
// Deprecated: use [Writer.Postpone] or [Writer.Expire].
func (w *Writer) Undecide(ctx context.Context, release attest.Digest, fence int64, reason string, retryAt time.Time, expire, retry bool) error {
	if expire {
		return w.Expire(ctx, release, fence, reason, "", retry)
	}
	return w.Postpone(ctx, release, fence, reason, retryAt)
}

// RefuseIndex ends a request that will not be signed.
//
// Deprecated: use [Writer.EndIndex].
func (w *Writer) RefuseIndex(ctx context.Context, j coordinator.IndexJob, reason string, verdict *bus.IndexVerdict) error {
	return w.EndIndex(ctx, j, reason, "", verdict)
}
