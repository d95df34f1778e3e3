package rebuilder

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// DefaultRetry is how long an agent waits after the first fault of its machine.
const DefaultRetry = time.Minute

const (
	longestRetry = 30 * time.Minute
	// maxReports limits an agent's fault reports about one release, not counting the final
	// report with which it gives up. A coordinator accepts 15 reports from all agents of a
	// rebuilder together, plus a vote.
	maxReports = 3
)

// scheduleRetry records that a fault of this machine prevented a build, and returns how
// long to wait before the agent (the rebuilder's process) tries the build again. The pause
// doubles with each fault, up to longestRetry. It is zero if the agent gives up, as it does
// when the next try would start too close to the release's deadline.
//
// A malicious source can fake a fault in order to be built forever. So the agent also gives
// up once all tries together have taken as long as one build may take.
//
// If signedReport is not empty, the caller should publish it. The agent reports the first
// fault, and reports when it gives up. Up to maxReports, it also reports a fault whose
// cause or finding has changed. A finding is a detail such as the name of a missing file.
func (a *Agent) scheduleRetry(ctx context.Context, j *job, report backend.Report) (signedReport bus.EncodedVote, pause time.Duration) {
	log := a.Log.With(slog.Any("release", j.id))
	history, err := a.Spool.tries(j.id)
	if err != nil {
		log.ErrorContext(ctx, "reading the record of earlier attempts failed", slog.Any("reason", err))
	}
	pause = retry.Backoff(a.Retry, longestRetry, min(history.Failed, 10))
	next := time.Now().Add(pause)
	history.Failed = history.Failed + 1
	history.Running = false
	history.Next = attest.At(next)
	history.Took += int64(report.Finished.Sub(report.Started))
	// Give up if the next try would start too late, or the tries have used up their time.
	if !next.Before(buildDeadline(j.opening)) || time.Duration(history.Took) >= a.Timeout {
		pause, history.Next = 0, 0
	}
	cause := attest.Cause(report.Environment[attest.EnvironmentCause])
	a.metrics.faults.WithLabelValues(string(cause)).Inc()
	log.WarnContext(ctx, "build not completed", slog.String("reason", describeCause(cause)), slog.Any("cause", cause),
		slog.String("remedy", report.Environment[attest.EnvironmentRemedy]), slog.Duration("again", pause))

	// Report the first fault, the decision to give up (pause is zero), or a fault that
	// differs from the last reported one.
	if history.Reports == 0 || pause == 0 || history.Reports < maxReports && (cause != history.Cause || a.hasNewFinding(j, report)) {
		history.Reports, history.Cause = history.Reports+1, cause
		signedReport = a.signFaultReport(ctx, j, report, history.Next)
	}
	if err := a.Spool.putTries(j.id, history); err != nil {
		log.ErrorContext(ctx, "storing the record of attempts failed, it is lost at the next restart", slog.Any("reason", err))
	}
	return signedReport, pause
}

// describeCause returns a phrase for cause to use in messages. A failed download gets its
// own phrase, because it is often not the machine's fault.
func describeCause(cause attest.Cause) string {
	if cause == attest.CauseDownload {
		return "a failed download"
	}
	return "a fault of this machine"
}

// hasNewFinding reports whether the finding in report, such as a file name or an HTTP
// status, differs from the finding in the stored statement. It returns false if that
// statement cannot be read.
func (a *Agent) hasNewFinding(j *job, report backend.Report) bool {
	v, err := a.Spool.Vote(j.id)
	if err != nil {
		return false
	}
	stored, err := attest.ParseRebuild(v.Envelope.Payload)
	return err == nil && stored.Environment[attest.EnvironmentFound] != report.Environment[attest.EnvironmentFound]
}

// signFaultReport signs and stores a statement about a fault. next is the time of the next
// try, or zero if the agent gives up. It returns an empty vote if signing fails.
//
// The statement is returned even if it cannot be stored, as on a full disk. Sending it is
// safe, because it does not commit the agent to anything.
func (a *Agent) signFaultReport(ctx context.Context, j *job, report backend.Report, next attest.Time) bus.EncodedVote {
	if !next.IsZero() {
		report.Environment[attest.EnvironmentAgain] = next.String()
	}
	v, err := a.signReport(j, report)
	if err != nil { // the environment may be too large; keep only the essentials
		maps.DeleteFunc(report.Environment, func(name, _ string) bool {
			return !slices.Contains([]string{attest.EnvironmentCause, attest.EnvironmentFound, attest.EnvironmentRemedy, attest.EnvironmentAgain}, name)
		})
		v, err = a.signReport(j, report)
	}
	if err == nil {
		err = a.Spool.Put(j.id, v)
	}
	if err != nil {
		a.Log.ErrorContext(ctx, "storing the fault report in the spool failed", slog.Any("release", j.id), slog.Any("reason", err))
	}
	return v
}

// The faults that are reported when a stop or crash of the rebuilder interrupts a build.
// The first text of each is the remedy for the operator.
var (
	errDrained = backend.Fault(attest.CauseRestart, "nothing, or give builds more time when the rebuilder stops (drain)",
		errors.New("the rebuilder is stopping and its drain time is over"))
	errRestarted = backend.Fault(attest.CauseRestart, "nothing, unless the rebuilder's log shows frequent crashes",
		errors.New("the rebuilder stopped during the build"))
)

// reportInterrupted records a fault for every build that a crash interrupted. The bus
// redelivers their tasks, because they were not acknowledged.
func (a *Agent) reportInterrupted(ctx context.Context) error {
	releases, err := a.Spool.Interrupted()
	if err != nil {
		return err
	}
	for _, release := range releases {
		task, err := a.Spool.Task(release)
		if err != nil {
			return err
		}
		j, err := jobOf(task)
		if err != nil {
			return err
		}
		a.scheduleRetry(ctx, j, a.faultReport(errRestarted)) // resendLoop sends the report
	}
	return nil
}
