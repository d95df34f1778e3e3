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

// lateness returns why a build is cut off at the deadline. A build that has had less than half of
// an attempt's time was begun too late, which says nothing about the source.
func lateness(o attest.Opening, ran time.Duration) error {
	if ran < o.Deadline.Time().Sub(o.Opened.Time())/2 {
		return errNoTime
	}
	return errTooLate
}

// run does what a build needs around it.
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
	work.TagKeys, work.CheckFileName = j.suite.TagKeys(work.Source), j.checkFileName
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

// sign makes the statement about what a build gave.
func (a *Agent) sign(j *job, report backend.Report) (bus.EncodedVote, error) {
	res, err := a.resultOf(j, report)
	if err != nil {
		return bus.EncodedVote{}, err
	}
	return a.signResult(j, res)
}

// signResult makes the statement of a result for a job's release. Its times are those of the build,
// also if that was before the opening. An agent that has halted makes no statement.
func (a *Agent) signResult(j *job, res result) (bus.EncodedVote, error) {
	if err := a.Ready(context.Background()); err != nil {
		return bus.EncodedVote{}, err
	}
	r, err := attest.ParseRebuild(res.Statement)
	if err != nil {
		return bus.EncodedVote{}, err
	}
	r.Release = j.id
	envelope, err := r.Seal(a.Key)
	if err != nil {
		return bus.EncodedVote{}, err
	}
	return bus.EncodeVote(bus.Vote{Envelope: envelope, Artifacts: res.Artifacts, States: res.States})
}
