package rebuilder

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// handleTask processes one task, the coordinator's message to build a release, and tells
// the bus whether to deliver it again. It may then go to any agent, that is, any process
// of this rebuilder.
//
// ctx belongs to the subscription. The work runs in buildCtx, so that a running build can
// finish after the subscription has ended.
func (a *Agent) handleTask(ctx, buildCtx context.Context, m bus.TaskMessage) {
	if ctx.Err() != nil {
		// This agent is stopping. Another agent of the rebuilder may take the task.
		m.Later(firstPause)
		return
	}
	if a.yieldsToUrgent(ctx, m.Task.Opening.Digest()) {
		m.Later(yieldPause)
		return
	}
	again := func() time.Duration {
		stop := keepTaskAlive(m)
		defer stop()
		return a.processTask(buildCtx, m, mayDefer)
	}()
	if again > 0 {
		m.Later(again)
		return
	}
	m.Done()
}

// queueing says whether the agent may defer the task of a release whose outcome is already
// decided, so that it first builds the releases that still need votes.
type queueing int

const (
	mayDefer queueing = iota
	mustBuild
)

// processTask verifies a task and works on it. It returns how long to wait before the task is delivered again,
// or zero if the agent is finished with the task.
func (a *Agent) processTask(ctx context.Context, m bus.TaskMessage, mode queueing) (again time.Duration) {
	log := a.Log.With(slog.Any("release", m.Task.Opening.Digest()))
	j, err := a.verifyTask(ctx, m.Task)
	var later *retryLaterError
	if errors.As(err, &later) {
		log.InfoContext(ctx, "task postponed", slog.Any("reason", err))
		// Retry quickly the first time, and slowly after that.
		if m.Redelivered {
			return longPause
		}
		return firstPause
	}
	if errors.Is(err, errForOthers) {
		log.InfoContext(ctx, "task passed over", slog.Any("reason", err))
		return 0
	}
	if err != nil {
		a.metrics.tasks.WithLabelValues("refused").Inc()
		log.WarnContext(ctx, "task refused", slog.Any("reason", err))
		return 0
	}
	reserved := a.reserveRequest(j.opening.Request, j.id)
	if !reserved {
		// This process is already building the request. That build may belong to an earlier attempt and be
		// cancelled soon, so the task must come again.
		return reservedPause
	}
	defer a.freeRequest(j.opening.Request)
	again, err = a.runJob(ctx, j, mode)
	if err != nil {
		a.metrics.failures.WithLabelValues("statement").Inc()
		log.ErrorContext(ctx, "task failed without a statement, retrying", slog.Any("reason", err))
		return longPause
	}
	return again
}

// reservation records that this process is working on a request. A request can have several attempts, each of
// which is a release, but the process works on only one attempt at a time.
type reservation struct {
	release attest.Digest // the attempt that heartbeats name
	ended   chan struct{} // closed when the request is free again
}

// reserveRequest reserves a request for the caller. It returns false if this process is already working on any
// attempt of the request.
func (a *Agent) reserveRequest(request, release attest.Digest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.busy[request] != nil {
		return false
	}
	a.busy[request] = &reservation{release, make(chan struct{})}
	a.workChanged()
	return true
}

// awaitReservation waits until the job's request is free, and reserves it.
func (a *Agent) awaitReservation(j *job) {
	for !a.reserveRequest(j.opening.Request, j.id) {
		a.mu.Lock()
		other := a.busy[j.opening.Request]
		a.mu.Unlock()
		if other != nil {
			<-other.ended
		}
	}
}

func (a *Agent) isReserved(request attest.Digest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.busy[request] != nil
}

// moveReservation records that the work on a reserved request now belongs to another attempt.
func (a *Agent) moveReservation(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy[j.opening.Request].release = j.id
	a.workChanged()
}

// freeRequest ends a reservation, and wakes the callers that wait for the request.
func (a *Agent) freeRequest(request attest.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.busy[request].ended)
	delete(a.busy, request)
	a.workChanged()
}

// keepTaskAlive regularly tells the bus that the agent is still working on a task, so that the bus does not
// deliver it again. The caller ends this by calling stop.
func keepTaskAlive(m bus.TaskMessage) (stop func()) {
	done := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(extendPause)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				m.Extend()
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// runJob builds a release if necessary, and publishes the rebuilder's final statement
// about it: its vote, or its report that the build failed or timed out. If again is not
// zero, as after a fault of this machine, the task should be delivered again after that
// time. If again is zero and err is nil, the task can be acknowledged, even if no
// statement was made.
func (a *Agent) runJob(ctx context.Context, j *job, mode queueing) (again time.Duration, err error) {
	// A release with a final statement is never built again.
	_, hasFinal, err := a.Spool.LastWord(j.id)
	if err != nil {
		return 0, err
	}
	if hasFinal {
		return 0, a.publishFinalStatement(ctx, j.id)
	}
	status := a.status(ctx, j.id)
	if hasEnded(status) {
		return 0, a.drop(ctx, j.id, errEnded)
	}
	if mode == mayDefer && isDecided(status) {
		deferred := a.deferTask(ctx, j)
		if deferred {
			return 0, nil
		}
	}
	tries, err := a.Spool.tries(j.id)
	if err != nil {
		return 0, err
	}
	// The bus can deliver a task before its next try is due, for example after a crash.
	if wait := time.Until(tries.Next.Time()); wait > 0 {
		return wait, nil
	}
	err = a.makeFinalStatement(ctx, j)
	fault, isFault := errors.AsType[*faultError](err)
	switch {
	case err == nil:
		return 0, a.publishFinalStatement(ctx, j.id)
	case isFault:
		faultReport, again := a.scheduleRetry(ctx, j, fault.report)
		if len(faultReport.Data()) > 0 {
			a.publishStatement(ctx, j.id, faultReport)
		}
		return again, nil
	// No statement is due: the release has ended or run out of time, or another agent has
	// answered.
	case isBlameless(err), errors.Is(err, errOutlived), errors.Is(err, errAnswered):
		return 0, a.drop(ctx, j.id, err)
	}
	if kept, _ := a.Spool.has(j.id, resultFile); kept {
		// The spool, the agent's directory of state, has the build's result, which
		// pendingResultsLoop will turn into a statement. So acknowledge the task in spite
		// of the error. Otherwise every machine of the rebuilder would build the release
		// while the coordinator is unavailable.
		a.Log.WarnContext(ctx, "the result stays in the spool until it can be deposited", slog.Any("release", j.id), slog.Any("reason", err))
		return 0, nil
	}
	return 0, err
}

// makeFinalStatement stores the rebuilder's final statement about a release in the spool.
// Agents agree on that statement by depositing an encrypted copy at the coordinator, where
// the first deposit wins. If there is no deposit and no usable stored result,
// makeFinalStatement builds the release. It returns errAnswered if the coordinator already
// has the published statement.
func (a *Agent) makeFinalStatement(ctx context.Context, j *job) error {
	// The agent asks first only to save a build. If it gets no answer, the deposit after the build still
	// ensures that the rebuilder makes only one statement.
	lookUp := a.depositor(ctx, statusTimeout)
	stored, err := lookUp(bus.Deposit{Release: j.id})
	if err == nil && hasFinalStatement(stored) {
		return a.adoptDeposit(j, stored)
	}
	res, err := a.produce(ctx, j)
	if err != nil {
		return err
	}
	_, err = a.signAndDeposit(ctx, j, res, j.opening.Deadline.Time(), a.depositor(ctx, depositTimeout))
	return err
}

// publishFinalStatement sends the final statement from the spool, unless the spool already has the
// coordinator's receipt or rejection for it.
func (a *Agent) publishFinalStatement(ctx context.Context, release attest.Digest) error {
	v, err := a.Spool.Message(release)
	if err != nil {
		return err
	}
	unanswered, err := a.Spool.markPendingIfUnanswered(release, v)
	if unanswered {
		a.publishStatement(ctx, release, v)
	}
	return err
}

// publishStatement sends a statement to the coordinator. It ignores the cancellation of ctx, so that an agent
// that is stopping still delivers its result.
func (a *Agent) publishStatement(ctx context.Context, release attest.Digest, v bus.EncodedVote) {
	if err := a.Bus.PublishVote(context.WithoutCancel(ctx), a.Name, v); err != nil {
		// resendLoop retries the statements in the spool that have no receipt.
		a.Log.WarnContext(ctx, "publishing failed, the statement stays in the spool", slog.Any("release", release), slog.Any("reason", err))
	}
}

// build builds a release, and records the build in the metrics and in the agent's log. It
// records no outcome for a build that was canceled through no fault of the source or the
// machine.
func (a *Agent) build(ctx context.Context, j *job) backend.Report {
	log := a.Log.With(slog.Any("release", j.id), slog.String("source", j.request.Source), slog.String("version", j.request.Version))
	log.InfoContext(ctx, "building", slog.String("backend", j.request.Recipe.Backend), slog.Any("isolation", a.Sandbox.Level()))
	labels := prometheus.Labels{"release": j.id.Short(), "source": j.request.Source, "version": j.request.Version}
	a.metrics.building.With(labels).SetToCurrentTime()
	report := a.runWithSpace(ctx, j)
	a.metrics.building.Delete(labels)
	if report.Outcome != attest.Built && isBlameless(context.Cause(ctx)) {
		return report
	}
	a.metrics.builds.WithLabelValues(string(report.Outcome)).Inc()
	a.metrics.duration.Observe(report.Finished.Sub(report.Started).Seconds())
	if report.Err != nil {
		cause := report.Environment[attest.EnvironmentCause]
		a.metrics.unbuilt.WithLabelValues(cause).Inc()
		log = log.With(slog.String("cause", cause), slog.Any("reason", report.Err))
	}
	log.InfoContext(ctx, "build ended", slog.Any("outcome", report.Outcome), slog.Int("artifacts", len(report.Artifacts.Files())))
	return report
}
