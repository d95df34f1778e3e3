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

// handle takes one task to its end and tells the bus. What it began goes on in
// the context builds when ctx, the subscription's, ends.
func (a *Agent) handle(ctx, builds context.Context, m bus.TaskMessage) {
	if ctx.Err() != nil {
		m.Later(firstPause) // stopping; another agent may be there
		return
	}
	if a.yieldsToUrgent(ctx, m.Task.Opening.Digest()) {
		m.Later(yieldPause)
		return
	}
	again := func() time.Duration {
		defer extend(m)()
		return a.take(builds, m, firstTurn)
	}()
	if again > 0 {
		m.Later(again)
		return
	}
	m.Done()
}

// turn says whether a task may still be put behind those of open releases.
type turn int

const (
	firstTurn turn = iota
	lastTurn
)

// take returns zero when nothing more is to be done about the task, else when it
// is to be delivered again.
func (a *Agent) take(ctx context.Context, m bus.TaskMessage, turn turn) (again time.Duration) {
	log := a.Log.With(slog.Any("release", m.Task.Opening.Digest()))
	j, err := a.verify(ctx, m.Task)
	var later *retryLaterError
	switch {
	case errors.As(err, &later):
		log.InfoContext(ctx, "task postponed", slog.Any("reason", err))
		if m.Redelivered {
			return longPause
		}
		return firstPause
	case errors.Is(err, errForOthers):
		log.InfoContext(ctx, "task passed over", slog.Any("reason", err))
		return 0
	case err != nil:
		a.metrics.tasks.WithLabelValues("refused").Inc()
		log.WarnContext(ctx, "task refused", slog.Any("reason", err))
		return 0
	case !a.claim(j.opening.Request, j.id):
		// The request is being built here, perhaps for an earlier attempt and about to be cut off.
		return claimedPause
	}
	defer a.disclaim(j.opening.Request)
	again, err = a.work(ctx, j, turn)
	if err != nil {
		a.metrics.failures.WithLabelValues("statement").Inc()
		log.ErrorContext(ctx, "task failed without a statement, retrying", slog.Any("reason", err))
		return longPause
	}
	return again
}

// claimed is the work of this process on one request.
type claimed struct {
	release attest.Digest // the attempt that heartbeats name
	ended   chan struct{}
}

// claim reserves a request for the caller, unless this process works on any attempt at it.
func (a *Agent) claim(request, release attest.Digest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.busy[request] != nil {
		return false
	}
	a.busy[request] = &claimed{release, make(chan struct{})}
	a.workChanged()
	return true
}

// awaitClaim reserves the request of a job as soon as it is free.
func (a *Agent) awaitClaim(j *job) {
	for !a.claim(j.opening.Request, j.id) {
		a.mu.Lock()
		other := a.busy[j.opening.Request]
		a.mu.Unlock()
		if other != nil {
			<-other.ended
		}
	}
}

func (a *Agent) isClaimed(request attest.Digest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.busy[request] != nil
}

// workOn notes that the work on a claimed request now serves another attempt.
func (a *Agent) workOn(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy[j.opening.Request].release = j.id
	a.workChanged()
}

func (a *Agent) disclaim(request attest.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.busy[request].ended)
	delete(a.busy, request)
	a.workChanged()
}

// extend tells the bus that a task is being worked on, until the returned function is called.
func extend(m bus.TaskMessage) (stop func()) {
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
	return func() { close(done); <-ended }
}

// work takes a release to the agent's last word, or to a fault of its machine.
// Then the task is to be delivered again, to this agent or to another one.
func (a *Agent) work(ctx context.Context, j *job, turn turn) (again time.Duration, err error) {
	_, said, err := a.Spool.LastWord(j.id)
	if err != nil {
		return 0, err
	}
	if said {
		return 0, a.publishLastWord(ctx, j.id)
	}
	status := a.status(ctx, j.id)
	if hasEnded(status) {
		return 0, a.drop(ctx, j.id, errEnded)
	}
	if turn == firstTurn && isDecided(status) && a.putLast(ctx, j) {
		return 0, nil
	}
	t, err := a.Spool.tries(j.id)
	if err != nil {
		return 0, err
	}
	if early := time.Until(t.Next.Time()); early > 0 { // as after a crash
		return early, nil
	}
	err = a.reachLastWord(ctx, j)
	fault, isFault := errors.AsType[*faultError](err)
	switch {
	case err == nil:
		return 0, a.publishLastWord(ctx, j.id)
	case isFault:
		v, again := a.putOff(ctx, j, fault.report)
		if len(v.Data()) > 0 {
			a.publish(ctx, j.id, v)
		}
		return again, nil
	case isBlameless(err), errors.Is(err, errOutlived), errors.Is(err, errAnswered):
		return 0, a.drop(ctx, j.id, err)
	}
	if kept, _ := a.Spool.has(j.id, resultFile); kept {
		// The task ends, or every machine of the rebuilder would build it while the coordinator is away.
		a.Log.WarnContext(ctx, "the result stays in the spool until it can be deposited", slog.Any("release", j.id), slog.Any("reason", err))
		return 0, nil
	}
	return 0, err
}

// reachLastWord puts the rebuilder's one final statement about a release into the spool.
func (a *Agent) reachLastWord(ctx context.Context, j *job) error {
	// This question only saves a build. Without an answer, the deposit after the build decides.
	stored, err := a.depositing(ctx, statusTimeout)(bus.Deposit{Release: j.id})
	if err == nil && isTaken(stored) {
		return a.adopt(j, stored)
	}
	res, err := a.produce(ctx, j)
	if err != nil {
		return err
	}
	_, err = a.state(ctx, j, res, j.opening.Deadline.Time(), a.depositing(ctx, depositTimeout))
	return err
}

// publishLastWord sends the final statement in the spool, unless the coordinator has answered it.
func (a *Agent) publishLastWord(ctx context.Context, release attest.Digest) error {
	v, err := a.Spool.Message(release)
	if err != nil {
		return err
	}
	owed, err := a.Spool.owe(release, v)
	if owed {
		a.publish(ctx, release, v)
	}
	return err
}

// publish sends a statement. Also an agent that is told to stop says what it knows.
func (a *Agent) publish(ctx context.Context, release attest.Digest, v bus.EncodedVote) {
	if err := a.Bus.PublishVote(context.WithoutCancel(ctx), a.Name, v); err != nil {
		// chase sends it as soon as the bus is back.
		a.Log.WarnContext(ctx, "publishing failed, the statement stays in the spool", slog.Any("release", release), slog.Any("reason", err))
	}
}

// build builds a release, and keeps metrics and log.
func (a *Agent) build(ctx context.Context, j *job) backend.Report {
	log := a.Log.With(slog.Any("release", j.id), slog.String("source", j.request.Source), slog.String("version", j.request.Version))
	log.InfoContext(ctx, "building", slog.String("backend", j.request.Recipe.Backend), slog.Any("isolation", a.Sandbox.Level()))
	busy := prometheus.Labels{"release": j.id.Short(), "source": j.request.Source, "version": j.request.Version}
	a.metrics.building.With(busy).SetToCurrentTime()
	report := a.run(ctx, j)
	a.metrics.building.Delete(busy)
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
