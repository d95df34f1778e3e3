package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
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

// job is a verified task. A task tells the agent (the rebuilder's process) to build a
// release. It consists of the publisher's signed request and the opening, with which the
// coordinator starts one attempt at that request.
type job struct {
	// id is the release id, which is the digest of the opening.
	id      attest.Digest
	task    bus.Task
	request attest.Request
	opening attest.Opening
	// source is the digest of the recipe's sources.
	source attest.Digest
	// archives and suite are the policy's rules for build environments, tags and file names.
	archives []policy.Archive
	suite    *policy.Suite

	checking     sync.Mutex // guards checkedNames, because a build checks several outputs at once
	checkedNames []string
}

// checkFileName checks the name of an output against the suite's tag rules. It also records the name, because
// a later attempt may reuse the result only if its own rules permit the name too.
func (j *job) checkFileName(source, name string) error {
	j.checking.Lock()
	defer j.checking.Unlock()
	j.checkedNames = append(j.checkedNames, name)
	return j.suite.CheckFileName(source, name)
}

// jobOf parses a task that the agent has stored on disk. It verifies no signature, because
// the agent verified the task before it began the build. It leaves the job's archives and
// suite unset.
func jobOf(t bus.Task) (*job, error) {
	j := &job{id: t.Opening.Digest(), task: t}
	var err error
	j.opening, err = attest.ParseOpening(t.Opening.Payload)
	if err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	j.request, err = attest.ParseRequest(t.Request.Payload)
	if err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	j.source, err = j.request.Recipe.SourceDigest()
	if err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	return j, nil
}

// retryLaterError means that the agent returns a task to the bus, because the task may be accepted later.
type retryLaterError struct{ err error }

func (e *retryLaterError) Error() string { return e.err.Error() }
func (e *retryLaterError) Unwrap() error { return e.err }

// verifyTask checks a task's opening and request against the agent's own copy of the
// policy. The agent runs nothing from the task before this has passed. It also refuses a
// task under an outdated policy or past its deadline, with which an attacker could keep the
// agent busy with useless builds.
func (a *Agent) verifyTask(ctx context.Context, t bus.Task) (*job, error) {
	unverified, err := attest.ParseOpening(t.Opening.Payload)
	if err != nil {
		return nil, err
	}
	p, err := a.policyOf(ctx, unverified.Policy)
	if err != nil {
		return nil, err
	}
	j := &job{id: t.Opening.Digest(), task: t}
	j.opening, err = attest.OpenOpening(t.Opening, p.CoordinatorKey)
	if err != nil {
		return nil, err
	}
	j.request, err = attest.OpenRequest(t.Request, p.PublisherKey)
	if err != nil {
		return nil, err
	}
	if j.opening.Request != t.Request.Digest() {
		return nil, errors.New("the opening names a different request than the task")
	}
	if err := p.Admit(j.request); err != nil {
		return nil, err
	}
	suite, err := p.Suite(j.request.Suite)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	if err := p.InForce(attest.At(now)); err != nil {
		return nil, err
	}
	if j.opening.Deadline > j.opening.Opened.Add(suite.Deadline.Duration()) {
		return nil, fmt.Errorf("deadline %v is later than suite %s allows", j.opening.Deadline, suite.Name)
	}
	if !now.Before(j.opening.Deadline.Time()) {
		return nil, fmt.Errorf("deadline %v has passed", j.opening.Deadline)
	}
	if err := a.checkInvited(p, suite, j, attest.At(now)); err != nil {
		return nil, err
	}
	j.suite = suite
	j.archives = p.SuiteArchives(suite)
	j.source, err = j.request.Recipe.SourceDigest()
	return j, err
}

// errForOthers marks a task whose policy does not ask this rebuilder to vote. This is
// normal, because the bus delivers every task to all rebuilders.
var errForOthers = errors.New("the release is for other rebuilders")

// checkInvited returns an error unless p asks this rebuilder to vote on j and lists the
// agent's key for it. The key must be valid at the time at, and must not have become valid
// only after the release was opened.
func (a *Agent) checkInvited(p *policy.Version, s *policy.Suite, j *job, at attest.Time) error {
	architecture := j.request.Architecture
	for _, r := range p.Invited(s, architecture) {
		switch {
		case r.Key.Name() != a.Name:
			continue
		case r.Key.String() != a.Key.VerifierKey.String():
			// The next heartbeat reports the wrong key. The task itself is valid, so it stays on the bus for
			// another agent, or for this agent after a restart with the right key.
			a.workChanged()
			return &retryLaterError{a.checkKeyIn(p)}
		case at < r.ValidFrom || at >= r.ValidUntil:
			return fmt.Errorf("policy %d lets rebuilder %s vote from %v until %v only", p.Serial, a.Name, r.ValidFrom, r.ValidUntil)
		case j.opening.Opened < r.ValidFrom:
			// This vote would not count, but it could contradict the vote of the operator's previous key.
			return fmt.Errorf("the release was opened before %v, when the key of rebuilder %s became valid", r.ValidFrom, a.Name)
		}
		return nil
	}
	return fmt.Errorf("%w: rebuilder %s does not vote on %s in suite %s", errForOthers, a.Name, architecture, s.Name)
}

// policyOf returns the policy that a task names, which must be the newest policy. No release is decided under
// an older policy, and an attacker may have a key that the newest policy has removed.
func (a *Agent) policyOf(ctx context.Context, digest attest.Digest) (*policy.Version, error) {
	if err := a.Ready(ctx); err != nil {
		return nil, &retryLaterError{err}
	}
	if _, ok := a.Trust.ByDigest(digest); !ok {
		if err := a.refreshPolicies(ctx); err != nil {
			return nil, err
		}
	}
	v, ok := a.Trust.ByDigest(digest)
	if !ok {
		return nil, fmt.Errorf("policy %s does not follow from the pinned policy; check that the setting policy names a policy of this installation", digest.Short())
	}
	if !slices.ContainsFunc(v.Rebuilders, func(r policy.Rebuilder) bool { return r.Key.Name() == a.Name }) {
		// This is no error of the task: the bus also gives a new rebuilder the tasks from before it was added.
		return nil, fmt.Errorf("%w: its policy %d has no rebuilder %s", errForOthers, v.Serial, a.Name)
	}
	if newest := a.Trust.Newest(); newest.Digest != digest {
		return nil, fmt.Errorf("policy %d of the opening is superseded by policy %d", v.Serial, newest.Serial)
	}
	return v, nil
}

// refreshPolicies asks the coordinator for the signed policies that follow the newest
// policy that the agent knows, and for any earlier policies that the agent lacks. If the
// admins have signed a policy that this version of the program cannot read, the agent
// halts.
func (a *Agent) refreshPolicies(ctx context.Context) error {
	known := a.Trust.Newest().Serial
	if !isCompleteChain(a.Trust) {
		reply, err := a.Bus.Policies(ctx, bus.PolicyRequest{})
		if err == nil {
			err = a.Spool.tracePolicies(a.Trust, reply.Policies)
		}
		if err != nil {
			// The agent continues, because the newer policies matter more than the earlier policies.
			a.Log.WarnContext(ctx, "getting the policies before the pinned one failed", slog.Any("reason", err))
		}
	}
	reply, err := a.Bus.Policies(ctx, bus.PolicyRequest{After: known})
	if err != nil {
		return &retryLaterError{fmt.Errorf("asking for the policies after %d: %w", known, err)}
	}
	for _, e := range reply.Policies {
		err := a.Spool.Learn(a.Trust, e)
		if errors.Is(err, policy.ErrUnreadable) {
			a.halt(err)
			return &retryLaterError{err}
		}
		if err != nil && a.Trust.Check(e) == nil {
			// The policy is valid, so the error is a fault of this machine.
			return &retryLaterError{err}
		}
		if err != nil {
			return fmt.Errorf("policies after %d: %w", known, err)
		}
	}
	if v := a.Trust.Newest(); v.Serial != known {
		a.Log.InfoContext(ctx, "policy in force", slog.Uint64("serial", v.Serial), slog.Any("policy", v.Digest))
	}
	return nil
}

// A publisher can mark a release as urgent, so that it is built first. The bus delivers
// tasks in order. So the agent (the rebuilder's process) yields: it returns other tasks to
// the bus until it gets the urgent one.
const (
	// yieldPause is the delay before the bus redelivers a task that has yielded to an
	// urgent release.
	yieldPause = 2 * time.Second
	// yieldTime is how long tasks yield to one urgent release. The urgent task normally
	// arrives at once; the limit matters if this agent refuses it.
	yieldTime = 5 * time.Second
)

// urgency records when the agent first learned of each urgent release that is waiting for
// it.
type urgency struct {
	mu    sync.Mutex
	since map[attest.Digest]time.Time
}

// fresh replaces the set of urgent releases with waiting, and returns those that the agent
// has known for less than yieldTime.
func (u *urgency) fresh(waiting []attest.Digest) (fresh []attest.Digest) {
	u.mu.Lock()
	defer u.mu.Unlock()
	since := map[attest.Digest]time.Time{}
	for _, release := range waiting {
		first, known := u.since[release]
		if !known {
			first = time.Now()
		}
		since[release] = first
		if time.Since(first) < yieldTime {
			fresh = append(fresh, release)
		}
	}
	u.since = since
	return fresh
}

// yieldsToUrgent reports whether the task of release should be returned to the bus. That is
// so if release is not urgent itself, and an urgent release is waiting that this agent is
// not working on and has known for less than yieldTime. It returns false if the coordinator
// does not respond.
//
// The response is not signed. A coordinator that lies gains nothing, because it could also
// withhold the task.
func (a *Agent) yieldsToUrgent(ctx context.Context, release attest.Digest) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := a.Bus.Status(ctx, bus.StatusRequest{UrgentFor: a.Name})
	if err != nil || slices.Contains(reply.Urgent, release) {
		return false
	}
	active := a.activeReleases()
	return slices.ContainsFunc(a.urgent.fresh(reply.Urgent), func(urgent attest.Digest) bool { return !slices.Contains(active, urgent) })
}
