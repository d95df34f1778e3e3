package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// Builds end a little before their release's deadline, so that the report that
// they took too long is there in time: after that it would count for nothing.
const (
	deadlineShare  = 20 // of the time from the opening to the deadline
	deadlineMargin = time.Minute
)

// cutOff is when a build of a release is ended.
func cutOff(o attest.Opening) time.Time {
	end := o.Deadline.Time()
	return end.Add(-min(end.Sub(o.Opened.Time())/deadlineShare, deadlineMargin))
}

// errTooLate is why a build was cut off that would not end in time.
var errTooLate = &backend.Failure{Outcome: attest.TimedOut, Err: errors.New("the release's deadline is near")}

// run does what a build needs around it. Nothing may hold the slot longer than
// the release lasts, a slow mirror least of all.
func (a *Agent) run(ctx context.Context, j *job) backend.Report {
	// First of all: a fault is recorded in the directory that this creates.
	if err := a.Spool.Start(j.id, j.task); err != nil {
		return a.fault(err)
	}
	name := j.request.Recipe.Backend
	b, ok := a.backends[name]
	if !ok {
		return a.fault(backend.Fault(attest.CauseConfiguration, "configure the back-end "+name, fmt.Errorf("back-end %q is not configured on this rebuilder", name)))
	}
	ctx, cancel := context.WithDeadlineCause(ctx, cutOff(j.opening), errTooLate)
	defer cancel()
	slot, err := a.Sandbox.Acquire(ctx)
	if err != nil {
		return a.fault(fmt.Errorf("preparing a sandbox: %w", err))
	}
	defer func() {
		if err := slot.Close(); err != nil {
			a.metrics.failures.WithLabelValues("slot").Inc()
			a.Log.ErrorContext(ctx, "cleaning up the build slot failed", slog.Any("release", j.id), slog.Any("reason", err))
		}
	}()
	logFile, err := a.Spool.Log(j.id)
	if err != nil {
		return a.fault(err)
	}
	kept := newBuildLog(logFile)
	work := backend.JobOf(j.request)
	work.Opened = j.opening.Opened.Time()
	work.Archives, work.KeepPackages = j.archives, j.suite.PackagesKept()
	work.TagKeys, work.CheckFileName = j.suite.TagKeys(work.Source), j.suite.CheckFileName
	report := backend.Run(ctx, b, work, slot, backend.Options{
		Log: kept, LogLimit: math.MaxInt64, Keep: a.Spool.Outputs(j.id), KeepEvidence: a.Spool.Evidence(j.id), Timeout: a.Timeout, Roots: a.Roots,
	})
	// The statement names what is kept: also the messages of what made the build environment.
	digest, cut, err := kept.finish()
	if kept.wrote > 0 || !report.Log.IsZero() {
		report.Log, report.LogTruncated = digest, cut
	}
	if err := errors.Join(err, a.Spool.PutInputs(j.id, report.Inputs)); err != nil {
		return report.Explain(fmt.Errorf("storing the build log and input manifest: %w", err))
	}
	return report
}

// fault is the report on a build that this agent did not begin or not finish.
func (a *Agent) fault(err error) backend.Report {
	now := time.Now()
	return backend.Report{Isolation: a.Sandbox.Level(), Started: now, Finished: now}.Explain(err)
}

// sign makes the statement about what a build gave. An agent that has halted
// makes none.
func (a *Agent) sign(j *job, report backend.Report) (bus.EncodedVote, error) {
	if err := a.Ready(context.Background()); err != nil {
		return bus.EncodedVote{}, err
	}
	r := attest.Rebuild{
		Release: j.id, Rebuilder: a.Name, Outcome: report.Outcome, Isolation: report.Isolation,
		Environment: report.Environment, Log: report.Log, Started: attest.At(report.Started),
		// A clock that was set back meanwhile must not cost the vote.
		Finished: max(attest.At(report.Started), attest.At(report.Finished)),
	}
	v := bus.Vote{}
	var err error
	if r.Inputs, err = report.Inputs.Digest(); err != nil {
		return bus.EncodedVote{}, err
	}
	if report.Outcome == attest.Built {
		v.Artifacts, v.States = report.Artifacts, report.States
		if r.Set, err = report.Artifacts.SetDigest(); err != nil {
			return bus.EncodedVote{}, err
		}
	} else {
		r.Source = j.source
	}
	if v.Envelope, err = r.Seal(a.Key); err != nil {
		return bus.EncodedVote{}, err
	}
	return bus.EncodeVote(v)
}
