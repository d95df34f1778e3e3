package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
)

// embargoWait is how long a run waits for its releases to be logged, which ends their
// embargo, the time during which digests are secret. The coordinators request build logs
// only after that, and the spool (the agent's state directory) may be gone after the run.
const embargoWait = 3 * time.Second

// OnceOptions are the options of [Agent.Once].
type OnceOptions struct {
	// Every is the time until the next run, from a second to 30 days. The dashboard does
	// not report the rebuilder as missing before then.
	Every time.Duration
	// Report, if not nil, is called with a line for each task that names the release and
	// its outcome. It is never called concurrently. Lines contain no digests of built
	// files, but may contain untrusted text.
	Report func(line string)
}

// Summary counts the tasks of one run.
type Summary struct {
	Answered int // the coordinator has the final statement, of this or an earlier run
	Skipped  int // the task is invalid or no statement would count, so none was made
	Failed   int // a machine fault or an unusable deposit prevented the statement, or it was rejected
	Held     int // another agent of the rebuilder holds the task
}

// run is the state of one call to [Agent.Once].
type run struct {
	*Agent

	mu         sync.Mutex
	reportLine func(string)
	summary    Summary
	built      []attest.Digest // releases for which this run got a result or had a build fault
}

// Once builds the waiting tasks, obtains the coordinator's signed receipts for their
// statements, uploads the files that the coordinators request, and returns. Call it instead
// of [Agent.Run]. The bus connection must retry requests while the coordinator is
// unavailable, for as long as [Config.Patience], which also limits the wait for a receipt.
//
// The spool may be new each time. A final statement is deposited (stored in encrypted form)
// at the coordinator before it is published, and the first deposit wins. So no two runs
// publish different final statements about a release. A task stays on the bus until the run
// has finished with it, so the next run gets the tasks of a killed run.
//
// Open releases come before decided ones. Each task is tried once. After a fault of the
// machine it is left to the next run, and counted in the summary. An error means that the
// run as a whole could not finish.
func (a *Agent) Once(ctx context.Context, o OnceOptions) (Summary, error) {
	r := &run{Agent: a, reportLine: o.Report}
	if err := r.prepare(ctx, o.Every); err != nil {
		return Summary{}, err
	}
	// Both of these start in the background now. The deferred calls stop them.
	defer a.startHeartbeats(ctx, bus.ScheduledAgent)()
	defer a.sendCheckpoint(ctx)()
	// Find the log position before voting. A new spool starts at the newest entry, which
	// must precede the decisions on this run's votes. An error here does not prevent the
	// builds, and is returned at the end.
	reader, logErr := a.resumeLogReader(ctx)
	if err := r.work(ctx); err != nil {
		return r.summary, err
	}
	err := errors.Join(r.uploadBeforeExit(ctx), r.uploadWanted(ctx))
	if logErr == nil {
		logErr = r.checkDecisions(ctx, reader)
	}
	if logErr != nil {
		err = errors.Join(err, fmt.Errorf("comparing the log with this rebuilder's statements: %w", logErr))
	}
	if err := errors.Join(a.Spool.Clean(time.Now()), a.Spool.Shrink(a.Keep)); err != nil {
		a.Log.WarnContext(ctx, "cleaning the spool failed", slog.Any("reason", err))
	}
	return r.summary, err
}

// prepare announces the next run, and checks that the newest policy has this agent's key.
// It runs before any task is taken, so that tasks are not consumed by an agent whose
// statements cannot count. Then it sends the statements that an earlier run left in the
// spool without a receipt. every is the time until the next run.
func (r *run) prepare(ctx context.Context, every time.Duration) error {
	if err := r.Ready(ctx); err != nil {
		return err
	}
	if err := r.Bus.Schedule(ctx, r.Name, every); err != nil {
		return fmt.Errorf("reaching the coordinator: %w", err)
	}
	if err := r.refreshPolicies(ctx); err != nil {
		return err
	}
	newest := r.Trust.Newest()
	if listed, err := newest.Rebuilder(r.Name); err != nil || listed.Key.String() != r.Key.VerifierKey.String() {
		return bus.Errorf(bus.KindDenied, "policy %d does not have this attestation key for rebuilder %s; check the settings key and policy", newest.Serial, r.Name)
	}
	if err := r.fetchReceipts(ctx, slices.Collect(maps.Keys(r.Spool.Pending(0)))); err != nil {
		return err
	}
	for statement, release := range r.Spool.Pending(0) {
		if r.dropObsoleteFaultReport(ctx, release) {
			continue
		}
		if err := r.send(ctx, release); err != nil {
			return fmt.Errorf("release %s: %w", release.Short(), err)
		}
		r.Log.InfoContext(ctx, "statement of an earlier run delivered", slog.Any("release", release), slog.Any("statement", statement))
	}
	return nil
}

// work processes tasks in all slots until none is left.
func (r *run) work(ctx context.Context) error {
	q := &queue{run: r, redeliveryDeadline: time.Now().Add(min(r.Patience, redeliveryTime))}
	defer q.close()
	defer r.startDeliveries(ctx)()
	group, ctx := errgroup.WithContext(ctx)
	buildCtx, stop := r.drainContext(ctx)
	defer stop()
	for range r.Slots {
		group.Go(func() error {
			for {
				task, err := q.next(ctx)
				if task == nil {
					return err
				}
				taskDone, err := r.runTask(buildCtx, task.Task)
				if taskDone {
					q.done(task)
				} else {
					q.postpone(task)
				}
				if err != nil {
					return err
				}
			}
		})
	}
	err := group.Wait()
	r.summary.Held = q.heldElsewhere
	return err
}

// startDeliveries uploads the outputs that publishers wait for, in the background, until
// stop is called.
func (r *run) startDeliveries(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = r.deliverOutputs(ctx) }) // it returns only when ctx ends
	return func() {
		cancel()
		running.Wait()
	}
}

// uploadWanted uploads the logs and differing outputs that the coordinators ask for.
func (r *run) uploadWanted(ctx context.Context) error {
	if r.Explainer == nil {
		return nil
	}
	// Wait for the releases of this run to be logged, for at most embargoWait in total.
	until := time.Now().Add(embargoWait)
	for _, release := range r.built {
		seconds := int(time.Until(until).Round(time.Second) / time.Second)
		if seconds < 1 {
			break
		}
		if _, err := r.Bus.Status(ctx, bus.StatusRequest{Release: release, WaitFor: bus.StateLogged, WaitSeconds: seconds}); err != nil {
			return fmt.Errorf("asking for the state of release %s: %w", release.Short(), err)
		}
	}
	return r.explainAll(ctx)
}

// checkDecisions reads the log to its end, and complains about decisions that omit a statement.
func (r *run) checkDecisions(ctx context.Context, reader *logReader) error {
	if err := r.disputeAll(); err != nil {
		return err
	}
	for more := true; more; {
		origin := reader.position.Origin
		reply, err := r.Bus.ReadLog(ctx, bus.LogRequest{From: reader.tree.Size()})
		if err == nil {
			err = reader.handleReply(ctx, reply)
		}
		if err != nil {
			return err
		}
		// Start over if a log with another origin has replaced this one. Otherwise stop
		// once the entries have reached the checkpoint (reader.next is then empty), because
		// a busy log would always have more.
		more = reader.position.Origin != origin || len(reply.Entries) > 0 && reader.next.Size > 0
	}
	return r.deliverComplaints(ctx)
}

// deliverComplaints delivers the pending complaints. It waits up to Patience for an
// unavailable key in ssh-agent, because the next run may have a new spool.
func (r *run) deliverComplaints(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	for pauses := r.resubscribe; ; {
		if err := r.sendComplaints(ctx); err != nil || !r.complaintNeedsKey.Load() {
			return err
		}
		if pauses.Wait(waiting) != nil {
			return fmt.Errorf("a decision omits a statement, and the complaint is not signed: %w; run again with the same spool", sshagent.ErrUnavailable)
		}
	}
}

// countTask increments count, a field of r.summary, and reports the task's outcome. what
// names the release.
func (r *run) countTask(count *int, what, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*count++
	if r.reportLine != nil {
		r.reportLine(what + ": " + fmt.Sprintf(format, args...))
	}
}
