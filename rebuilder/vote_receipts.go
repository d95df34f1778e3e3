package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// handleReceipt handles a receipt or rejection, the coordinator's signed response to a
// statement. A statement is the signed result of a build: a vote, or a report that the
// build failed. The agent (the rebuilder's process) keeps each statement on disk, in its
// spool, and resends it until it has such a response.
//
// A message counts only if a coordinator of the newest policy has signed it and it is
// addressed to this rebuilder. Anything else is logged and ignored, including a rejection
// of the same bytes under another rebuilder's name.
func (a *Agent) handleReceipt(e *attest.Envelope) error {
	keys := a.Trust.Newest().CoordinatorKey
	receipt, receiptErr := attest.OpenReceipt(e, keys)
	if receiptErr == nil && receipt.Rebuilder == a.Name {
		for _, d := range slices.Concat(receipt.Counted, receipt.Late) {
			ours, err := a.Spool.Acknowledge(d, e)
			if err != nil {
				return err
			}
			if ours { // otherwise it is another agent's statement, or already acknowledged
				if err := a.disputeAfterReceipt(d); err != nil {
					return err
				}
				a.metrics.receipts.WithLabelValues("received").Inc()
				a.Log.Info("statement received by the coordinator", slog.Any("statement", d), slog.Bool("late", slices.Contains(receipt.Late, d)))
			}
		}
		return nil
	}
	rejection, rejectionErr := attest.OpenRejection(e, keys)
	if rejectionErr == nil && rejection.Rebuilder == a.Name {
		ours, err := a.Spool.Acknowledge(rejection.Statement, e)
		if ours && err == nil {
			a.metrics.receipts.WithLabelValues("rejected").Inc()
			a.Log.Warn("statement rejected by the coordinator", slog.Any("statement", rejection.Statement), slog.Any("code", rejection.Code), slog.String("reason", rejection.Reason))
		}
		return err
	}
	a.metrics.failures.WithLabelValues("receipt").Inc()
	reason := errors.Join(receiptErr, rejectionErr)
	if receiptErr == nil || rejectionErr == nil {
		reason = errors.New("it is for another rebuilder")
	}
	a.Log.Warn("message on the receipt subject ignored", slog.Any("reason", reason))
	return nil
}

// resendLoop fetches new policies, asks the coordinator for missing receipts, and resends
// the statements that still have none. It does this at once, and again whenever
// [Agent.waitUntilOverdue] returns. started is when the agent started.
func (a *Agent) resendLoop(ctx context.Context, started time.Time) error {
	pauses := retry.Pauses{First: a.receiptDue(), Longest: a.Patience}
	for {
		// Refresh the policy first: it may name a new coordinator, whose receipts must be
		// accepted.
		if err := a.refreshPolicies(ctx); err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("policies").Inc()
			a.Log.WarnContext(ctx, "refreshing policies failed, retrying", slog.Any("reason", err))
		}
		// Skip recent statements, whose receipts may be on their way. Statements from
		// before the start are not skipped: they have waited longer than the agent has run.
		minWait := min(time.Since(started), pauses.First)
		if err := a.resendPending(ctx, minWait); err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("chase").Inc()
			a.Log.WarnContext(ctx, "requesting receipts or resending statements failed, retrying", slog.Any("reason", err))
		}
		a.metrics.unacknowledged.Set(float64(len(a.Spool.Pending(0))))
		if err := a.waitUntilOverdue(ctx, &pauses); err != nil {
			return err
		}
	}
}

// receiptDue returns the age at which a statement without a receipt is presumed lost. It is
// usually three seconds. It scales with [Config.Patience], the longest pause between two
// retries: twice the default gives six seconds. It never exceeds that pause.
func (a *Agent) receiptDue() time.Duration {
	const base = 3 * time.Second
	return min(a.Patience, base*max(1, a.Patience/DefaultPatience))
}

// waitUntilOverdue waits until a receipt is overdue, or Patience has elapsed. The pauses
// grow from call to call, and are reset when no receipt is overdue, so that a coordinator
// that is merely slow is not flooded with duplicates.
func (a *Agent) waitUntilOverdue(ctx context.Context, pauses *retry.Pauses) error {
	for begun := time.Now(); time.Since(begun) < a.Patience; pauses.Reset() {
		// Return if ctx has ended, or with a nil error if a statement has waited for
		// pauses.First and so is overdue. Returning here skips the reset, so the next
		// call pauses for longer.
		if err := pauses.Wait(ctx); err != nil || len(a.Spool.Pending(pauses.First)) > 0 {
			return err
		}
	}
	return ctx.Err()
}

// resendPending asks for the receipts of the statements that have waited for at least
// minWait, and resends the statements that still have none. It drops a fault report instead
// of resending it if its release has ended.
func (a *Agent) resendPending(ctx context.Context, minWait time.Duration) error {
	overdue := a.Spool.Pending(minWait)
	if err := a.fetchReceipts(ctx, slices.Collect(maps.Keys(overdue))); err != nil {
		return err
	}
	var unsent []error
	for statement, release := range overdue {
		// Skip a statement whose receipt has just arrived, and a fault report that is
		// dropped.
		if !a.Spool.Waiting(statement) || a.dropObsoleteFaultReport(ctx, release) {
			continue
		}
		v, err := a.Spool.Message(release)
		if err == nil {
			err = a.Bus.PublishVote(ctx, a.Name, v)
		}
		if err != nil {
			unsent = append(unsent, fmt.Errorf("resending the statement on release %s: %w", release, err))
		}
		if bus.KindOf(err) == bus.KindUnavailable {
			break // the remaining statements would fail too
		}
		if err == nil {
			a.metrics.resent.Inc()
		}
	}
	return errors.Join(unsent...)
}

// fetchReceipts requests the receipts and rejections for statements from the coordinator,
// and stores them.
func (a *Agent) fetchReceipts(ctx context.Context, statements []attest.Digest) error {
	for batch := range slices.Chunk(statements, attest.MaxReceipt) {
		reply, err := a.Bus.AskReceipts(ctx, a.Name, bus.ReceiptsRequest{Statements: batch})
		if err != nil {
			return fmt.Errorf("asking for receipts: %w", err)
		}
		for _, e := range reply.Envelopes {
			if err := a.handleReceipt(e); err != nil {
				return err
			}
		}
	}
	return nil
}
