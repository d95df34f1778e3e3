package rebuilder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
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

// truncationNoteSize is the space reserved for the line that states how much of a log was
// dropped.
const truncationNoteSize = 128

// buildLog stores the end of an arbitrarily long build log in a file, because the end has
// the error that stopped the build. Until [buildLog.finish] is called, the file is a ring
// buffer.
type buildLog struct {
	file     *os.File
	capacity int64
	wrote    int64 // total bytes written, including those overwritten
}

func newBuildLog(file *os.File) *buildLog {
	return &buildLog{file: file, capacity: bus.MaxBuildLog - truncationNoteSize}
}

// Write implements [io.Writer].
func (l *buildLog) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		at := l.wrote % l.capacity
		n, err := l.file.WriteAt(rest[:min(int64(len(rest)), l.capacity-at)], at)
		l.wrote += int64(n)
		if err != nil {
			return len(p) - len(rest) + n, err
		}
		rest = rest[n:]
	}
	return len(p), nil
}

// appendFailure appends the rebuilder's own reason to the log, if the build failed because
// the rebuilder found something wrong with the source or the outputs. The report then has
// the key [attest.EnvironmentFound]. The build may have printed nothing about it, as when
// it leaves a damaged file. Faults of the machine stay out of the public log, because their
// errors can name paths and addresses.
func (l *buildLog) appendFailure(report backend.Report) error {
	if report.Outcome != attest.BuildFailed || report.Environment[attest.EnvironmentFound] == "" {
		return nil
	}
	// Drop the advice after the semicolon, which may be to read this very log.
	reason, _, _ := strings.Cut(words.HideSecrets(report.Err.Error()), "; ")
	_, err := fmt.Fprintf(l, "\n[The rebuilder reports: %s]\n", reason)
	return err
}

// finish rewrites the ring buffer in chronological order, closes the file, and returns the
// digest of its content. cut is true if the start of the log was dropped.
func (l *buildLog) finish() (digest attest.Digest, cut bool, err error) {
	defer func() { err = errors.Join(err, l.file.Close()) }()
	text, err := io.ReadAll(io.NewSectionReader(l.file, 0, l.capacity))
	if err != nil || l.wrote <= l.capacity {
		return attest.SHA256(text), false, err
	}
	// The oldest byte is at the write position. Rotate it to the front, and drop the first
	// line, which may be incomplete.
	at := l.wrote % l.capacity
	text = append(text[at:len(text):len(text)], text[:at]...)
	if _, whole, found := bytes.Cut(text, []byte("\n")); found {
		text = whole
	}
	text = append(fmt.Appendf(nil, "[The first %d bytes of this log were not kept.]\n", l.wrote-int64(len(text))), text...)
	if err := l.file.Truncate(int64(len(text))); err != nil {
		return digest, true, err
	}
	_, err = l.file.WriteAt(text, 0)
	return attest.SHA256(text), true, err
}

// runWithSpace runs a job's back-end, and makes room for it on the disks. The agent (the
// rebuilder's process) cannot know how much space a build needs. So if the build fills a
// disk, the agent deletes files to double the free space that the build started with, and
// runs it again. It gives up when it gains no space, when ctx ends, or when the runs
// together have taken as long as one build may.
func (a *Agent) runWithSpace(ctx context.Context, j *job) backend.Report {
	a.freeSpace(ctx, nil)
	started := time.Now()
	for {
		deletions := a.deletions.Load()
		spoolFreeBefore := disk.Free(a.Spool.dir)
		freeBefore := disk.Free(a.Directories...)
		a.cachesInUse.RLock()
		report := a.runBackend(ctx, j)
		a.cachesInUse.RUnlock()
		// An outcome is final unless it is a fault of the machine.
		if isFinal(report.Outcome) {
			return report
		}
		report.Started = started // scheduleRetry must count the time of all runs.
		if err := a.Spool.removePartialOutputs(j.id); err != nil {
			a.Log.WarnContext(ctx, "cleaning the spool failed", slog.Any("reason", err))
		}
		cause := attest.Cause(report.Environment[attest.EnvironmentCause])
		if cause != attest.CauseDisk || ctx.Err() != nil || time.Since(started) >= a.Timeout {
			return report
		}
		// If the spool, where the agent stores outputs, was full, only its disk needs more
		// space.
		if isAboutFileIn(a.Spool.dir, report.Err) {
			freeBefore = spoolFreeBefore
		}
		if !a.growSpace(ctx, freeBefore, deletions) {
			return report
		}
		a.Log.InfoContext(ctx, "building again with more disk space", slog.Any("release", j.id), slog.Any("reason", report.Err))
	}
}

func isAboutFileIn(dir string, err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Path, filepath.Clean(dir)+"/")
}

// growSpace deletes files to double the free space with which a build started. freeBefore
// is that space, for each disk. It reports whether files were deleted and one of those
// disks now has more space than in freeBefore. Deleting only the caches that the same
// build has filled gains nothing.
//
// deletionsBefore is the count of deletions when the build began. Deletions for other
// builds since then count too, because builds that fill a disk together all need the
// space that the first one frees.
func (a *Agent) growSpace(ctx context.Context, freeBefore disk.Space, deletionsBefore int64) bool {
	a.freeSpace(ctx, freeBefore.Doubled(sandbox.DefaultDiskBytes))
	now := disk.Free(append([]string{a.Spool.dir}, a.Directories...)...)
	return a.deletions.Load() > deletionsBefore && now.Exceeds(freeBefore)
}

// freeSpace deletes files on the disks that are short of space. A disk is short if it has
// less free space than the reserve of [disk.IsShort], or less than wanted specifies
// for it. wanted may be nil.
//
// freeSpace deletes the back-ends' caches first, then build environments, and then the
// outputs of finished releases. If the spool's disk has its reserve afterwards, it
// creates the spool's spare file.
func (a *Agent) freeSpace(ctx context.Context, wanted disk.Space) {
	a.freeing.Lock()
	defer a.freeing.Unlock()
	isShort := func(path string) bool { return disk.IsShort(path, wanted) }
	logDeletion := func(what string, count int, err error) {
		if count > 0 {
			a.deletions.Add(1)
			a.Log.InfoContext(ctx, "files deleted because disk space is short", slog.String("kind", what), slog.Int("count", count))
		}
		if err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("spool").Inc()
			a.Log.WarnContext(ctx, "freeing disk space failed", slog.String("kind", what), slog.Any("reason", err))
		}
	}
	count, err := a.deleteCaches(isShort)
	logDeletion("caches", count, err)
	if a.Roots != nil {
		count, err = a.Roots.Shrink(ctx, isShort)
		logDeletion("build environments and packages", count, err)
	}
	count, err = a.deleteOutputs(ctx, isShort)
	logDeletion("outputs of finished releases", count, err)
	// The spare file reserves the space that the agent needs to start on a full disk.
	if !disk.IsShort(a.Spool.dir, nil) {
		logDeletion("spare file", 0, a.Spool.holdSpare())
	}
}

// deleteCaches deletes what the back-ends keep, unless a build is running. A compiler that loses its
// cache fails, and the agent would blame the source.
func (a *Agent) deleteCaches(isShort func(string) bool) (count int, err error) {
	if !a.cachesInUse.TryLock() {
		return 0, nil
	}
	defer a.cachesInUse.Unlock()
	for _, b := range a.Backends {
		caching, ok := b.(disk.Cache)
		if !ok {
			continue
		}
		for _, path := range caching.CachedPaths() {
			if !isShort(path) {
				break
			}
			if err := disk.RemoveWorkDir(path); err != nil {
				return count, err
			}
			count++
		}
	}
	return count, nil
}

// deleteOutputs deletes the outputs and logs of finished releases while the spool's disk is
// short of space. Releases whose outputs were uploaded go first, and the oldest go first
// within each group. Their statements stay, so the agent does not build them again.
func (a *Agent) deleteOutputs(ctx context.Context, isShort func(string) bool) (count int, _ error) {
	if !isShort(a.Spool.dir) {
		return 0, nil
	}
	builds, err := a.Spool.storedBuilds()
	errs := []error{err} // A damaged release must not keep the others on the disk.
	for _, b := range uploadedFirst(builds) {
		if !isShort(a.Spool.dir) {
			break
		}
		finished, err := a.isFinished(ctx, b.release)
		if err != nil {
			errs = append(errs, err)
			break // Further requests would probably time out too.
		}
		if !finished {
			continue
		}
		// A publisher may still come for the files, so the coordinators get a last chance to take them.
		if err := a.offer(ctx, bus.Offer{Release: b.release, Leaving: true}); err != nil {
			a.Log.InfoContext(ctx, "outputs are not uploaded before their deletion", slog.Any("release", b.release), slog.Any("reason", err))
		}
		if ctx.Err() != nil {
			break
		}
		if err := a.Spool.removeBuildFiles(b.release); err != nil {
			errs = append(errs, err)
			continue
		}
		count++
	}
	return count, errors.Join(errs...)
}

func uploadedFirst(builds []storedBuild) []storedBuild {
	var uploaded, others []storedBuild
	for _, b := range builds {
		if b.uploaded {
			uploaded = append(uploaded, b)
		} else {
			others = append(others, b)
		}
	}
	return slices.Concat(uploaded, others)
}

// isFinished reports whether a release no longer waits for votes or signatures. That
// includes a release that the coordinator does not know, as after a restore from a backup,
// and one in the state "stolen", whose decision needed a key that is declared stolen.
func (a *Agent) isFinished(ctx context.Context, release attest.Digest) (bool, error) {
	reply, err := a.requestStatus(ctx, bus.StatusRequest{Release: release})
	if bus.KindOf(err) == bus.KindNotFound {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("asking whether release %s is finished: %w", release.Short(), err)
	}
	return hasEnded(reply.Release) || slices.Contains([]bus.State{bus.StateSigned, bus.StateStolen, bus.StateConflict}, reply.Release.State), nil
}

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
