package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// String describes the job's release for messages.
func (j *job) String() string {
	return fmt.Sprintf("release %s (%s %s %s)", j.id.Short(), j.request.Source, j.request.Version, j.request.Architecture)
}

// runTask processes one task as far as this run, one call to [Agent.Once], can. taskDone is
// true if no later run should get the task. An error ends the run. Canceling ctx cancels a
// running build, but the statement about a finished build is still delivered.
func (r *run) runTask(ctx context.Context, task bus.Task) (taskDone bool, err error) {
	j, err := r.verifyTask(ctx, task)
	if _, later := errors.AsType[*retryLaterError](err); later {
		return false, err
	}
	if err != nil {
		r.countTask(&r.summary.Skipped, "release "+task.Opening.Digest().Short(), "skipped: %v", err)
		return true, nil
	}
	r.awaitReservation(j) // a concurrent task may be building an earlier attempt, whose result can be reused
	defer r.freeRequest(j.opening.Request)
	taskDone, err = r.deliverFinalStatement(ctx, j)
	switch {
	case errors.Is(err, errEnded):
		r.countTask(&r.summary.Skipped, j.String(), "skipped: it was withdrawn or has expired")
		return true, r.drop(ctx, j.id, err)
	case errors.Is(err, errNoTime), errors.Is(err, errOutlived):
		r.countTask(&r.summary.Skipped, j.String(), "skipped: %v", err)
		return true, r.drop(ctx, j.id, err)
	case errors.Is(err, errAnswered):
		r.countTask(&r.summary.Answered, j.String(), "answered by another run")
		return true, nil
	case bus.KindOf(err) == bus.KindNotFound:
		r.countTask(&r.summary.Skipped, j.String(), "skipped: the coordinator does not know it, or it is over")
		return true, r.Spool.abandon(j.id)
	case errors.Is(err, errForeignDeposit):
		r.countTask(&r.summary.Failed, j.String(), "not answered: %v", err)
		return false, nil
	case err != nil:
		return false, fmt.Errorf("%v: %w", j, err)
	}
	// Upload the outputs now, because the process may be killed during its next build. The
	// end of the run tries again, and reports errors. Leaving tells the coordinator that
	// this process may not be running when a publisher wants the files.
	if built, _ := r.Spool.has(j.id, outputsDir); built && taskDone {
		if err := r.offer(ctx, bus.Offer{Release: j.id, Leaving: true}); err != nil {
			r.Log.WarnContext(ctx, "uploading outputs failed, retrying at the end of the run", slog.Any("release", j.id), slog.Any("reason", err))
		}
	}
	return taskDone, nil
}

// deliverFinalStatement delivers the rebuilder's one final statement about j's release: its
// vote, or its report that the build failed or timed out. taskDone is false if the task
// must be left to the next run. Canceling buildCtx cancels the build, but not the delivery.
//
// A run may start with an empty spool (its directory of tasks and statements). So each
// final statement is first deposited: the coordinator stores an encrypted copy, and the
// first copy wins. deliverFinalStatement builds only if it finds a final statement neither
// in the spool nor at the coordinator.
func (r *run) deliverFinalStatement(buildCtx context.Context, j *job) (taskDone bool, err error) {
	ctx := context.WithoutCancel(buildCtx)
	_, hasFinal, err := r.Spool.LastWord(j.id)
	if err != nil {
		return false, err
	}
	if hasFinal {
		return r.sendAndReport(ctx, j, "an earlier run")
	}
	// The release was withdrawn or has expired, so no statement would count.
	if r.ended(ctx, j.id) {
		return false, errEnded
	}
	deposit := func(d bus.Deposit) (bus.Deposited, error) { return r.Bus.Deposit(ctx, r.Name, d) }
	// A deposit without a statement stores nothing, and only queries what the coordinator
	// has.
	stored, err := deposit(bus.Deposit{Release: j.id})
	if err != nil {
		return false, fmt.Errorf("asking for an earlier statement: %w", err)
	}
	isOwnDeposit := false
	// Adopt the statement that a run has deposited before, or else make one.
	if hasFinalStatement(stored) {
		err = r.adoptDeposit(j, stored)
	} else {
		isOwnDeposit, err = r.produceAndDeposit(buildCtx, j, deposit)
	}
	if fault, ok := errors.AsType[*faultError](err); ok {
		return false, r.reportFault(ctx, j, fault.report, stored.Faults)
	}
	if err != nil {
		return false, err
	}
	if isOwnDeposit {
		return r.sendAndReport(ctx, j, "this run")
	}
	return r.sendAndReport(ctx, j, "another run")
}

// produceAndDeposit builds j or reuses a result, and then signs and deposits the final
// statement. isOwnDeposit is false if another run's deposit came first.
func (r *run) produceAndDeposit(ctx context.Context, j *job, deposit depositFunc) (isOwnDeposit bool, err error) {
	res, err := r.produce(ctx, j)
	if _, isFault := errors.AsType[*faultError](err); err == nil || isFault {
		r.mu.Lock()
		r.built = append(r.built, j.id)
		r.mu.Unlock()
	}
	if err != nil {
		return false, err
	}
	return r.signAndDeposit(ctx, j, res, time.Now().Add(r.Patience), deposit)
}

// sendAndReport sends the final statement from the spool unless it has a receipt, and
// reports it with the coordinator's response. by names the run that made the statement.
func (r *run) sendAndReport(ctx context.Context, j *job, by string) (taskDone bool, err error) {
	hasReceipt, err := r.Spool.has(j.id, receiptFile)
	if err == nil && !hasReceipt {
		err = r.send(ctx, j.id)
	}
	if err != nil {
		return false, err
	}
	v, err := r.Spool.Vote(j.id)
	if err != nil {
		return false, err
	}
	statement, err := attest.ParseRebuild(v.Envelope.Payload)
	if err != nil {
		return false, err
	}
	receipt, err := r.Spool.Receipt(j.id)
	if err != nil {
		return false, err
	}
	if rejection, err := attest.ParseRejection(receipt.Payload); err == nil {
		r.countTask(&r.summary.Failed, j.String(), "%s in %s; the coordinator rejected the statement: %s", statement.Outcome, by, rejection.Reason)
	} else {
		r.countTask(&r.summary.Answered, j.String(), "%s in %s; the coordinator has the statement", statement.Outcome, by)
	}
	return true, nil
}

// reportFault counts a fault of this machine, after which the release is left to the next
// run, and reports it to the coordinator.
//
// reported lists the causes of the faults that the coordinator already has for this
// release. The coordinator accepts only a few statements per release. So nothing is sent
// if the list contains this cause or has maxReports entries.
func (r *run) reportFault(ctx context.Context, j *job, report backend.Report, reported []attest.Cause) error {
	cause := attest.Cause(report.Environment[attest.EnvironmentCause])
	r.countTask(&r.summary.Failed, j.String(), "left to the next run after %s (%s): %v; fix: %s",
		describeCause(cause), cause, report.Err, report.Environment[attest.EnvironmentRemedy])
	if len(reported) >= maxReports || slices.Contains(reported, cause) {
		return nil
	}
	// The next run may start at any time, so name a retry time before the deadline. A
	// report without one means that the rebuilder gives up.
	retryAt := min(attest.At(time.Now().Add(r.Retry)), j.opening.Deadline-1)
	v := r.signFaultReport(ctx, j, report, retryAt)
	// If the report was stored in the spool, it is waiting for its receipt there.
	if r.Spool.Waiting(v.Statement()) {
		return r.send(ctx, j.id)
	}
	if len(v.Data()) > 0 { // the report is not in the spool, whose disk may be full
		r.publishStatement(ctx, j.id, v)
	}
	return nil
}

// send publishes the spool's statement about release, and waits for its receipt or
// rejection. It polls for them, because pushed receipts may go to any agent of the
// rebuilder.
func (r *run) send(ctx context.Context, release attest.Digest) error {
	v, err := r.Spool.Message(release)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(r.Patience)
	var published time.Time
	for pauses := (retry.Pauses{First: 10 * time.Millisecond, Longest: time.Second}); ; {
		if time.Since(published) > resendPause {
			err = r.Bus.PublishVote(ctx, r.Name, v)
			if err == nil {
				published = time.Now()
			}
		}
		if err == nil {
			err = r.fetchReceipts(ctx, []attest.Digest{v.Statement()})
		}
		switch {
		// fetchReceipts has stored the receipt or rejection.
		case !r.Spool.Waiting(v.Statement()):
			return nil
		// Only an unavailable coordinator is retried, and only until the deadline.
		case err != nil && (bus.KindOf(err) != bus.KindUnavailable || time.Now().After(deadline)):
			return fmt.Errorf("delivering the statement: %w", err)
		case time.Now().After(deadline):
			return bus.Errorf(bus.KindUnavailable, "the coordinator gave no receipt for the statement within %v", r.Patience)
		case err != nil:
			r.Log.WarnContext(ctx, "delivering the statement failed, retrying", slog.Any("release", release), slog.Any("reason", err))
		}
		if err = pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// resendPause is how long a run waits for a receipt before it publishes the statement again.
const resendPause = 10 * time.Second
