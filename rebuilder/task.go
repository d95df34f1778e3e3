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
	again := func() time.Duration {
		defer extend(m)()
		return a.take(builds, m)
	}()
	if again > 0 {
		m.Later(again)
		return
	}
	m.Done()
}

// take returns zero when nothing more is to be done about the task, else when it
// is to be delivered again.
func (a *Agent) take(ctx context.Context, m bus.TaskMessage) (again time.Duration) {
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
	case err != nil:
		a.metrics.tasks.WithLabelValues("refused").Inc()
		log.WarnContext(ctx, "task refused", slog.Any("reason", err))
		return 0
	case !a.claim(j.id):
		return longPause // being built here this moment
	}
	defer a.disclaim(j.id)
	again, err = a.work(ctx, j)
	if err != nil {
		a.metrics.failures.WithLabelValues("statement").Inc()
		log.ErrorContext(ctx, "task failed without a statement, retrying", slog.Any("reason", err))
		return longPause
	}
	return again
}

func (a *Agent) claim(release attest.Digest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.busy[release] {
		return false
	}
	a.busy[release] = true
	a.workChanged()
	return true
}

func (a *Agent) disclaim(release attest.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.busy, release)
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
func (a *Agent) work(ctx context.Context, j *job) (again time.Duration, err error) {
	v, said, err := a.Spool.LastWord(j.id)
	if err != nil {
		return 0, err
	}
	if said {
		owed, err := a.Spool.owe(j.id, v)
		if owed { // else the coordinator has answered before
			a.publish(ctx, j.id, v)
		}
		return 0, err
	}
	if a.ended(ctx, j.id) {
		return 0, a.drop(ctx, j.id)
	}
	t, err := a.Spool.tries(j.id)
	if err != nil {
		return 0, err
	}
	if early := time.Until(t.Next.Time()); early > 0 { // as after a crash
		return early, nil
	}
	report, wanted := a.buildUnlessEnded(ctx, j)
	if !wanted {
		return 0, a.drop(ctx, j.id)
	}
	if lasting(report.Outcome) {
		var v bus.EncodedVote
		err := a.withKey(ctx, j, j.opening.Deadline.Time(), func() (err error) {
			v, err = a.sign(j, report)
			return err
		})
		if err == nil {
			err = a.Spool.Put(j.id, v)
		}
		if err == nil {
			a.publish(ctx, j.id, v)
			return 0, nil
		}
		a.Log.ErrorContext(ctx, "outcome cannot be signed or stored", slog.Any("release", j.id), slog.Any("reason", err))
		report = a.fault(err)
	}
	v, again = a.putOff(ctx, j, report)
	if len(v.Data()) > 0 {
		a.publish(ctx, j.id, v)
	}
	return again, nil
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
	if report.Outcome != attest.Built && errors.Is(context.Cause(ctx), errEnded) {
		return report // no failure of the source or the machine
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
