package rebuilder

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

const (
	// statusPause is the longest interval between two status requests for a release that is
	// being built.
	statusPause = 2 * time.Second
	// statusTimeout limits one status request, so that an unavailable coordinator does not
	// delay builds for long.
	statusTimeout = 3 * time.Second
)

// The reasons why a task ends without a statement (a vote or a report of a failure). A
// release is one attempt at a publisher's request. If it expires, the coordinator may open
// the next attempt, which can use the build of an earlier one. errNoTime means that the
// build could not start before the cutoff, or had run for less than half of the attempt's
// time.
var (
	errEnded    = errors.New("the release was withdrawn or has expired")
	errNoTime   = errors.New("the release's deadline came before the build had had its time")
	errOutlived = errors.New("the release has expired, and the result is kept for its next attempt")
)

// requestStatus requests the status of q.Release. If the error is nil, the reply's Release
// is set and is about that release.
//
// The response is not signed. A coordinator that lies gains nothing, because it could also
// withhold the task.
func (a *Agent) requestStatus(ctx context.Context, q bus.StatusRequest) (bus.StatusReply, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := a.Bus.Status(ctx, q)
	if err != nil {
		return bus.StatusReply{}, err
	}
	if reply.Release == nil || reply.Release.Release != q.Release {
		return bus.StatusReply{}, errors.New("the coordinator's answer is not about the release")
	}
	return reply, nil
}

// status returns the status of release, or nil if the request fails.
func (a *Agent) status(ctx context.Context, release attest.Digest) *bus.ReleaseStatus {
	reply, err := a.requestStatus(ctx, bus.StatusRequest{Release: release})
	if err != nil {
		a.Log.DebugContext(ctx, "asking for the state of a release failed", slog.Any("release", release), slog.Any("reason", err))
	}
	return reply.Release
}

// hasEnded reports whether a release was withdrawn or has expired. The release never leaves
// these states, and no statement counts in them. It returns false if s is nil, so that a
// failed status request does not cost a vote.
func hasEnded(s *bus.ReleaseStatus) bool {
	return s != nil && (s.State == bus.StateWithdrawn || s.State == bus.StateExpired)
}

// isDecided reports whether the outcome of a release is settled, so that a vote can only
// confirm it or dissent late.
func isDecided(s *bus.ReleaseStatus) bool {
	return s != nil && slices.Contains([]bus.State{bus.StateAgreed, bus.StateLogged, bus.StateSigned, bus.StateStolen, bus.StateConflict}, s.State)
}

// ended asks the coordinator whether release was withdrawn or has expired. It returns false
// if the request fails.
func (a *Agent) ended(ctx context.Context, release attest.Digest) bool {
	return hasEnded(a.status(ctx, release))
}

// nextAttempt looks for the attempt that follows a release that has ended. status is that
// release's status. There are three results:
//
//   - a job and no error: the verified job for the newest attempt at the same request;
//   - nil and no error: no usable attempt is known yet, so the caller should ask again;
//   - an error: there will be no further attempt for this agent.
func (a *Agent) nextAttempt(ctx context.Context, status *bus.ReleaseStatus) (*job, error) {
	var task *bus.Task
	// If a newer attempt exists, continue with its status and its task.
	if !status.Newest.IsZero() && status.Newest != status.Release {
		// After an error, the caller asks again, or the stored result is found when the
		// task arrives on the bus.
		reply, _ := a.requestStatus(ctx, bus.StatusRequest{Release: status.Newest, Task: true})
		status, task = reply.Release, reply.Task
	}
	// Final means that the request gets no further attempt.
	if hasEnded(status) && (status.Final || status.State == bus.StateWithdrawn) {
		return nil, errEnded
	}
	if hasEnded(status) || task == nil {
		return nil, nil
	}
	next, err := a.verifyTask(ctx, *task)
	if _, later := errors.AsType[*retryLaterError](err); later {
		return nil, nil
	}
	// An attempt under an outdated policy or past its deadline is about to expire too, so
	// wait for the next one.
	stale := status.PolicySerial < a.Trust.Newest().Serial || !time.Now().Before(status.Deadline.Time())
	if err != nil && stale && !status.Final {
		return nil, nil
	}
	return next, err
}

// buildTracker follows the attempts at a request while one build is running. A build can
// outlast its attempt and be used for a later one.
type buildTracker struct {
	*Agent

	built         *job        // the attempt for which the build was started
	current       *job        // the newest known attempt
	builtHasEnded bool        // the release for which the build was started was withdrawn or has expired
	cutoffTimer   *time.Timer // cancels the build
}

// cutoffTime returns when the agent cancels a build for j. That is j's own build
// deadline, plus the time of each further attempt that the suite permits, because the
// build may continue for those attempts.
func (a *Agent) cutoffTime(j *job) time.Time {
	attemptsLeft := max(j.suite.Retries+1-j.opening.Attempt, 0)
	return buildDeadline(j.opening).Add(time.Duration(attemptsLeft) * j.suite.Deadline.Duration())
}

// poll requests the status of the current attempt, moves on to the next attempt if it has
// ended, and adjusts the cutoff timer. It returns an error if the build can no longer be
// used.
func (t *buildTracker) poll(ctx context.Context) error {
	status := t.status(ctx, t.current.id)
	if isDecided(status) && status.Final {
		// No further attempt will come, so the build gets no time beyond this one.
		t.cutoffTimer.Reset(time.Until(buildDeadline(t.current.opening)))
	}
	if !hasEnded(status) {
		return nil
	}
	t.builtHasEnded = true
	next, err := t.nextAttempt(ctx, status)
	if err != nil {
		return err
	}
	if next == nil {
		// Allow time for one more attempt: the next one may be waiting in the queue, and a
		// change of policy adds one after the last.
		t.cutoffTimer.Reset(time.Until(t.cutoffTime(t.current).Add(t.current.suite.Deadline.Duration())))
		return nil
	}
	if _, err := t.checkSameBuild(t.built.opening, next); err != nil {
		return err
	}
	t.Log.InfoContext(ctx, "the build continues for the next attempt", slog.Any("release", next.id), slog.Any("earlier", t.current.id))
	t.current = next
	t.cutoffTimer.Reset(time.Until(t.cutoffTime(next)))
	t.moveReservation(next)
	return nil
}

// buildUnlessEnded builds j. It cancels the build at the cutoff time, or when it learns
// that no attempt at j's request can use the build. The error is errEnded or errNoTime if
// no statement should be made about the build. Otherwise outlived reports whether j's
// release is known to have ended during the build.
func (a *Agent) buildUnlessEnded(ctx context.Context, j *job) (_ backend.Report, outlived bool, _ error) {
	begun := time.Now()
	if !begun.Before(a.cutoffTime(j)) {
		return backend.Report{}, false, errNoTime
	}
	buildCtx, cancel := context.WithCancelCause(ctx)
	tracker := &buildTracker{Agent: a, built: j, current: j}
	tracker.cutoffTimer = time.AfterFunc(time.Until(a.cutoffTime(j)), func() { cancel(deadlineCause(j.opening, time.Since(begun))) })
	var watch sync.WaitGroup
	watch.Go(func() {
		for retry.Sleep(buildCtx, retry.Jitter(a.statusPause)) == nil {
			if err := tracker.poll(buildCtx); err != nil {
				a.Log.InfoContext(ctx, "cutting the build off", slog.Any("release", j.id), slog.Any("reason", err))
				cancel(errEnded)
			}
		}
	})
	report := a.build(buildCtx, j)
	cancel(nil)
	watch.Wait()
	tracker.cutoffTimer.Stop()
	// A build that was canceled with errEnded or errNoTime gets no statement, unless it
	// succeeded anyway.
	if cause := context.Cause(buildCtx); report.Outcome != attest.Built && isBlameless(cause) {
		return report, false, cause
	}
	outlived = tracker.builtHasEnded || a.ended(context.WithoutCancel(ctx), j.id)
	// A fault of the machine is not reported for a release that has ended.
	if outlived && !isFinal(report.Outcome) {
		return report, false, errEnded
	}
	return report, outlived, nil
}

// isBlameless reports whether cause, the reason why a build was canceled, is a failure of
// neither the source nor the machine.
func isBlameless(cause error) bool { return errors.Is(cause, errEnded) || errors.Is(cause, errNoTime) }

// drop ends the work on a release that gets no statement. A stored result is kept for the
// next attempt. The caller must have reserved the request with [Agent.reserveRequest].
func (a *Agent) drop(ctx context.Context, release attest.Digest, why error) error {
	a.metrics.tasks.WithLabelValues("dropped").Inc()
	a.Log.InfoContext(ctx, "task dropped", slog.Any("release", release), slog.Any("reason", why))
	if kept, err := a.Spool.has(release, resultFile); kept || err != nil {
		return err
	}
	return a.Spool.giveUp(release)
}

// dropObsoleteFaultReport drops an undelivered report of a machine fault if its release
// has ended in the meantime, for example while the agent was stopped. It reports whether
// the caller should skip sending the release's statement. After an error it returns
// false, so that the statement is sent.
func (a *Agent) dropObsoleteFaultReport(ctx context.Context, release attest.Digest) bool {
	// A receipt exists if the statement is being replayed after a restore. It was accepted
	// before, so send it again.
	accepted, err := a.Spool.has(release, receiptFile)
	if accepted || err != nil {
		return false
	}
	// Send a final statement, and any statement about a release that has not ended.
	if _, final, err := a.Spool.LastWord(release); final || err != nil || !a.ended(ctx, release) {
		return false
	}
	task, err := a.Spool.Task(release)
	if err != nil {
		return false
	}
	request := task.Request.Digest()
	if !a.reserveRequest(request, release) {
		return true // the request is busy; the next round drops the report if it is still there
	}
	defer a.freeRequest(request)
	return a.drop(ctx, release, errEnded) == nil
}
