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

// A build must end shortly before the release's deadline, so that a report of the timeout
// arrives in time. The coordinator would not count a later report. The margin is
// 1/deadlineShare of the release's time, but at most deadlineMargin.
const (
	deadlineShare  = 20 // one twentieth of the time from the opening to the deadline
	deadlineMargin = time.Minute
)

// buildDeadline returns the time by which a build must end to be reported for the release
// that o opened. A release is one attempt at a request, and the build may run longer for a
// later attempt; see [Agent.cutoffTime].
func buildDeadline(o attest.Opening) time.Time {
	end := o.Deadline.Time()
	return end.Add(-min(end.Sub(o.Opened.Time())/deadlineShare, deadlineMargin))
}

// errBuildTimedOut is the cause with which the agent cancels a build that does not finish
// before the deadline.
var errBuildTimedOut = &backend.Failure{Outcome: attest.TimedOut, Err: errors.New("the release's deadline is near")}

// deadlineCause returns the cause with which the agent cancels a build at the deadline.
// ran is how long the build has run. If that is less than half of the attempt's time, the
// agent began the build too late. That says nothing about the source, so the cause is
// errNoTime, which is not reported as a timeout.
func deadlineCause(o attest.Opening, ran time.Duration) error {
	if ran < o.Deadline.Time().Sub(o.Opened.Time())/2 {
		return errNoTime
	}
	return errBuildTimedOut
}

// runBackend prepares the release's directory in the spool (the agent's state directory), a
// sandbox and the build log, and runs the job's back-end in the sandbox.
func (a *Agent) runBackend(ctx context.Context, j *job) backend.Report {
	// This must come first, because the agent records any later fault in the directory that Start creates.
	if err := a.Spool.Start(j.id, j.task); err != nil {
		return a.faultReport(err)
	}
	name := j.request.Recipe.Backend
	b, ok := a.backends[name]
	if !ok {
		return a.faultReport(backend.Fault(attest.CauseConfiguration, "configure the back-end "+name, fmt.Errorf("back-end %q is not configured on this rebuilder", name)))
	}
	slot, err := a.Sandbox.Acquire(ctx)
	if err != nil {
		return a.faultReport(fmt.Errorf("preparing a sandbox: %w", err))
	}
	defer func() {
		if err := slot.Close(); err != nil {
			a.metrics.failures.WithLabelValues("slot").Inc()
			a.Log.ErrorContext(ctx, "cleaning up the build slot failed", slog.Any("release", j.id), slog.Any("reason", err))
		}
	}()
	logFile, err := a.Spool.Log(j.id)
	if err != nil {
		return a.faultReport(err)
	}
	buildOutput := newBuildLog(logFile)
	work := backend.JobOf(j.request)
	work.Opened = j.opening.Opened.Time()
	work.Archives = j.archives
	work.KeepPackages = j.suite.PackagesKept()
	work.TagKeys = j.suite.TagKeys(work.Source)
	work.CheckFileName = j.checkFileName
	report := backend.Run(ctx, b, work, slot, backend.Options{
		Log: buildOutput, LogLimit: math.MaxInt64, Keep: a.Spool.Outputs(j.id), KeepEvidence: a.Spool.Evidence(j.id), Timeout: a.Timeout, Roots: a.Roots,
	})
	noteErr := buildOutput.appendFailure(report)
	// The statement must have the digest of the log as it is stored, which also contains the messages from
	// setting up the build environment.
	digest, truncated, err := buildOutput.finish()
	// The statement names a log if anything was logged, or if the build command ran.
	if buildOutput.wrote > 0 || !report.Log.IsZero() {
		report.Log = digest
		report.LogTruncated = truncated
	}
	inputsErr := a.Spool.PutInputs(j.id, report.Inputs)
	if err := errors.Join(noteErr, err, inputsErr); err != nil {
		return report.Explain(fmt.Errorf("storing the build log and input manifest: %w", err))
	}
	return report
}

// faultReport returns the report about a build that this agent could not begin or finish.
func (a *Agent) faultReport(err error) backend.Report {
	now := time.Now()
	return backend.Report{Isolation: a.Sandbox.Level(), Started: now, Finished: now}.Explain(err)
}

// signReport turns the report of a build into a signed statement.
func (a *Agent) signReport(j *job, report backend.Report) (bus.EncodedVote, error) {
	res, err := a.resultOf(j, report)
	if err != nil {
		return bus.EncodedVote{}, err
	}
	return a.signResult(j, res)
}

// signResult signs a build's result as the statement about the job's release. The statement
// has the times of the build, even if the build ran for an earlier attempt, before this
// release was opened. It fails if the agent has halted; see [Agent.Ready].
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
