package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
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

// redeliveryTime is how long the bus needs to redeliver the tasks of an agent (one process
// of a rebuilder) that died, plus a margin.
const redeliveryTime = bus.AckWait + 5*time.Second

// heldTask is a task that this run has leased from the bus. The run renews the lease until
// it acknowledges or returns the task. If the lease runs out, the bus may deliver the task
// to another agent.
type heldTask struct {
	bus.TaskMessage

	// stopExtending stops renewing the task's acknowledgement deadline on the bus.
	stopExtending func()
}

// queue hands out tasks to the build slots of a run, which is one call to [Agent.Once]. It
// takes the tasks from the bus and reorders them. It keeps holding a task that the run
// could not finish, so that the run does not try that task again.
type queue struct {
	*run

	// redeliveryDeadline is when the run stops waiting for tasks that are held elsewhere,
	// and assumes that their agent is alive.
	redeliveryDeadline time.Time
	held               atomic.Int64 // number of tasks that this run holds

	// taking serializes calls to next, and guards the four fields below.
	taking sync.Mutex
	// redelivered holds the tasks that the bus had delivered before, such as to an earlier
	// run. One of them may crash the machine each time, so they come after the new tasks,
	// and in random order.
	redelivered   []heldTask
	late          []heldTask // tasks of releases whose outcome is already settled; they come last
	heldElsewhere int        // tasks that other agents held at the last check
	waitLogged    bool       // the wait for those tasks has been logged

	mu        sync.Mutex
	postponed []heldTask // held until the run ends, or the bus would deliver them to it again
}

// next returns a task, or nil if none is left. Open releases come before decided ones.
func (q *queue) next(ctx context.Context) (*heldTask, error) {
	q.taking.Lock()
	defer q.taking.Unlock()
	for {
		task, err := q.nextUnsorted(ctx)
		if err != nil {
			return nil, err
		}
		if task == nil {
			return takeAny(&q.late), nil
		}
		if !isDecided(q.status(ctx, task.Opening.Digest())) {
			return task, nil
		}
		q.late = append(q.late, *task)
	}
}

// nextUnsorted returns a task, without checking whether its release is decided, or nil if
// none is available. New tasks come before redelivered ones. If only other agents hold
// tasks, and this run has none left to do, it waits until redeliveryDeadline in case those
// agents have died.
func (q *queue) nextUnsorted(ctx context.Context) (*heldTask, error) {
	for idle := time.Now(); ctx.Err() == nil; {
		backlog, err := q.Bus.Backlog(ctx, q.Name)
		if err != nil {
			return nil, err
		}
		// Delivered counts all tasks that are delivered and not acknowledged, including
		// those that this run holds.
		q.heldElsewhere = max(backlog.Delivered-int(q.held.Load()), 0)
		// The bus has nothing more for this run, so continue with the tasks that it set
		// aside.
		if backlog.New+q.heldElsewhere == 0 {
			return takeAny(&q.redelivered), nil
		}
		m, err := q.Bus.TakeTask(ctx, q.Name)
		if err != nil {
			return nil, err
		}
		if m != nil {
			q.held.Add(1)
			task := heldTask{*m, keepTaskAlive(*m)}
			if !m.Redelivered {
				return &task, nil
			}
			q.redelivered, idle = append(q.redelivered, task), time.Now()
			continue
		}
		// The bus counts tasks, but delivered none. A case that does not return asks
		// again; TakeTask waits for a moment each time.
		switch waited := time.Since(idle); {
		case backlog.New > 0 && waited > q.Patience:
			return nil, bus.Errorf(bus.KindUnavailable, "the bus has tasks for rebuilder %s, but delivered none within %v", q.Name, q.Patience)
		// New tasks are waiting, so request one again.
		case backlog.New > 0:
		// There is other work, so do not wait. If only late tasks remain, this returns nil,
		// and next picks one of them.
		case len(q.redelivered)+len(q.late) > 0:
			return takeAny(&q.redelivered), nil
		case waited < time.Second: // the bus counts acknowledgements a moment after it gets them
		case time.Now().After(q.redeliveryDeadline):
			return nil, nil
		case !q.waitLogged:
			q.waitLogged = true
			q.Log.InfoContext(ctx, "waiting for tasks that another run holds, in case it was killed",
				slog.Int("tasks", q.heldElsewhere), slog.Duration("limit", time.Until(q.redeliveryDeadline).Round(time.Second)))
		}
	}
	return nil, ctx.Err()
}

// takeAny removes a random task, and returns nil if there is none.
func takeAny(from *[]heldTask) *heldTask {
	tasks := *from
	if len(tasks) == 0 {
		return nil
	}
	i, last := rand.N(len(tasks)), len(tasks)-1 //nolint:gosec // no secret depends on the order
	task := tasks[i]
	tasks[i] = tasks[last]
	*from = tasks[:last]
	return &task
}

// done acknowledges task, so that the bus does not deliver it again.
func (q *queue) done(task *heldTask) {
	task.stopExtending()
	task.Done()
	q.held.Add(-1)
}

// postpone leaves a task to the next run.
func (q *queue) postpone(task *heldTask) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.postponed = append(q.postponed, *task)
}

// close returns the unfinished tasks to the bus, so that the next run gets them at once.
func (q *queue) close() {
	for _, task := range slices.Concat(q.redelivered, q.late, q.postponed) {
		task.stopExtending()
		task.Later(0)
	}
}

// String describes the job's release for messages.
func (j *job) String() string {
	return fmt.Sprintf("release %s (%s %s %s)", j.id.Short(), j.request.Source, j.request.Version, j.request.Architecture)
}

// runTask processes one task as far as this run, one call to [Agent.Once], can. taskDone is
// true if no later run should get the task. An error ends the run. Canceling ctx cancels a
// running build, but the statement about a finished build is still delivered.
func (r *run) runTask(ctx context.Context, task bus.Task) (taskDone bool, err error) {
	j, err := r.verifyTask(ctx, task)
	if _, later := errors.AsType[*retryLaterError](err); later {
		return false, err
	}
	if err != nil {
		r.countTask(&r.summary.Skipped, "release "+task.Opening.Digest().Short(), "skipped: %v", err)
		return true, nil
	}
	r.awaitReservation(j) // a concurrent task may be building an earlier attempt, whose result can be reused
	defer r.freeRequest(j.opening.Request)
	taskDone, err = r.deliverFinalStatement(ctx, j)
	switch {
	case errors.Is(err, errEnded):
		r.countTask(&r.summary.Skipped, j.String(), "skipped: it was withdrawn or has expired")
		return true, r.drop(ctx, j.id, err)
	case errors.Is(err, errNoTime), errors.Is(err, errOutlived):
		r.countTask(&r.summary.Skipped, j.String(), "skipped: %v", err)
		return true, r.drop(ctx, j.id, err)
	case errors.Is(err, errAnswered):
		r.countTask(&r.summary.Answered, j.String(), "answered by another run")
		return true, nil
	case bus.KindOf(err) == bus.KindNotFound:
		r.countTask(&r.summary.Skipped, j.String(), "skipped: the coordinator does not know it, or it is over")
		return true, r.Spool.abandon(j.id)
	case errors.Is(err, errForeignDeposit):
		r.countTask(&r.summary.Failed, j.String(), "not answered: %v", err)
		return false, nil
	case err != nil:
		return false, fmt.Errorf("%v: %w", j, err)
	}
	// Upload the outputs now, because the process may be killed during its next build. The
	// end of the run tries again, and reports errors. Leaving tells the coordinator that
	// this process may not be running when a publisher wants the files.
	if built, _ := r.Spool.has(j.id, outputsDir); built && taskDone {
		if err := r.offer(ctx, bus.Offer{Release: j.id, Leaving: true}); err != nil {
			r.Log.WarnContext(ctx, "uploading outputs failed, retrying at the end of the run", slog.Any("release", j.id), slog.Any("reason", err))
		}
	}
	return taskDone, nil
}

// deliverFinalStatement delivers the rebuilder's one final statement about j's release: its
// vote, or its report that the build failed or timed out. taskDone is false if the task
// must be left to the next run. Canceling buildCtx cancels the build, but not the delivery.
//
// A run may start with an empty spool (its directory of tasks and statements). So each
// final statement is first deposited: the coordinator stores an encrypted copy, and the
// first copy wins. deliverFinalStatement builds only if it finds a final statement neither
// in the spool nor at the coordinator.
func (r *run) deliverFinalStatement(buildCtx context.Context, j *job) (taskDone bool, err error) {
	ctx := context.WithoutCancel(buildCtx)
	_, hasFinal, err := r.Spool.LastWord(j.id)
	if err != nil {
		return false, err
	}
	if hasFinal {
		return r.sendAndReport(ctx, j, "an earlier run")
	}
	// The release was withdrawn or has expired, so no statement would count.
	if r.ended(ctx, j.id) {
		return false, errEnded
	}
	deposit := func(d bus.Deposit) (bus.Deposited, error) { return r.Bus.Deposit(ctx, r.Name, d) }
	// A deposit without a statement stores nothing, and only queries what the coordinator
	// has.
	stored, err := deposit(bus.Deposit{Release: j.id})
	if err != nil {
		return false, fmt.Errorf("asking for an earlier statement: %w", err)
	}
	isOwnDeposit := false
	// Adopt the statement that a run has deposited before, or else make one.
	if hasFinalStatement(stored) {
		err = r.adoptDeposit(j, stored)
	} else {
		isOwnDeposit, err = r.produceAndDeposit(buildCtx, j, deposit)
	}
	if fault, ok := errors.AsType[*faultError](err); ok {
		return false, r.reportFault(ctx, j, fault.report, stored.Faults)
	}
	if err != nil {
		return false, err
	}
	if isOwnDeposit {
		return r.sendAndReport(ctx, j, "this run")
	}
	return r.sendAndReport(ctx, j, "another run")
}

// produceAndDeposit builds j or reuses a result, and then signs and deposits the final
// statement. isOwnDeposit is false if another run's deposit came first.
func (r *run) produceAndDeposit(ctx context.Context, j *job, deposit depositFunc) (isOwnDeposit bool, err error) {
	res, err := r.produce(ctx, j)
	if _, isFault := errors.AsType[*faultError](err); err == nil || isFault {
		r.mu.Lock()
		r.built = append(r.built, j.id)
		r.mu.Unlock()
	}
	if err != nil {
		return false, err
	}
	return r.signAndDeposit(ctx, j, res, time.Now().Add(r.Patience), deposit)
}

// sendAndReport sends the final statement from the spool unless it has a receipt, and
// reports it with the coordinator's response. by names the run that made the statement.
func (r *run) sendAndReport(ctx context.Context, j *job, by string) (taskDone bool, err error) {
	hasReceipt, err := r.Spool.has(j.id, receiptFile)
	if err == nil && !hasReceipt {
		err = r.send(ctx, j.id)
	}
	if err != nil {
		return false, err
	}
	v, err := r.Spool.Vote(j.id)
	if err != nil {
		return false, err
	}
	statement, err := attest.ParseRebuild(v.Envelope.Payload)
	if err != nil {
		return false, err
	}
	receipt, err := r.Spool.Receipt(j.id)
	if err != nil {
		return false, err
	}
	if rejection, err := attest.ParseRejection(receipt.Payload); err == nil {
		r.countTask(&r.summary.Failed, j.String(), "%s in %s; the coordinator rejected the statement: %s", statement.Outcome, by, rejection.Reason)
	} else {
		r.countTask(&r.summary.Answered, j.String(), "%s in %s; the coordinator has the statement", statement.Outcome, by)
	}
	return true, nil
}

// reportFault counts a fault of this machine, after which the release is left to the next
// run, and reports it to the coordinator.
//
// reported lists the causes of the faults that the coordinator already has for this
// release. The coordinator accepts only a few statements per release. So nothing is sent
// if the list contains this cause or has maxReports entries.
func (r *run) reportFault(ctx context.Context, j *job, report backend.Report, reported []attest.Cause) error {
	cause := attest.Cause(report.Environment[attest.EnvironmentCause])
	r.countTask(&r.summary.Failed, j.String(), "left to the next run after %s (%s): %v; fix: %s",
		describeCause(cause), cause, report.Err, report.Environment[attest.EnvironmentRemedy])
	if len(reported) >= maxReports || slices.Contains(reported, cause) {
		return nil
	}
	// The next run may start at any time, so name a retry time before the deadline. A
	// report without one means that the rebuilder gives up.
	retryAt := min(attest.At(time.Now().Add(r.Retry)), j.opening.Deadline-1)
	v := r.signFaultReport(ctx, j, report, retryAt)
	// If the report was stored in the spool, it is waiting for its receipt there.
	if r.Spool.Waiting(v.Statement()) {
		return r.send(ctx, j.id)
	}
	if len(v.Data()) > 0 { // the report is not in the spool, whose disk may be full
		r.publishStatement(ctx, j.id, v)
	}
	return nil
}

// send publishes the spool's statement about release, and waits for its receipt or
// rejection. It polls for them, because pushed receipts may go to any agent of the
// rebuilder.
func (r *run) send(ctx context.Context, release attest.Digest) error {
	v, err := r.Spool.Message(release)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(r.Patience)
	var published time.Time
	for pauses := (retry.Pauses{First: 10 * time.Millisecond, Longest: time.Second}); ; {
		if time.Since(published) > resendPause {
			err = r.Bus.PublishVote(ctx, r.Name, v)
			if err == nil {
				published = time.Now()
			}
		}
		if err == nil {
			err = r.fetchReceipts(ctx, []attest.Digest{v.Statement()})
		}
		switch {
		// fetchReceipts has stored the receipt or rejection.
		case !r.Spool.Waiting(v.Statement()):
			return nil
		// Only an unavailable coordinator is retried, and only until the deadline.
		case err != nil && (bus.KindOf(err) != bus.KindUnavailable || time.Now().After(deadline)):
			return fmt.Errorf("delivering the statement: %w", err)
		case time.Now().After(deadline):
			return bus.Errorf(bus.KindUnavailable, "the coordinator gave no receipt for the statement within %v", r.Patience)
		case err != nil:
			r.Log.WarnContext(ctx, "delivering the statement failed, retrying", slog.Any("release", release), slog.Any("reason", err))
		}
		if err = pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// resendPause is how long a run waits for a receipt before it publishes the statement again.
const resendPause = 10 * time.Second
