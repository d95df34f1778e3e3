package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// jobQueue tracks this replica's running signing jobs of one kind, and limits their number.
// The pending jobs themselves are in the store. It is unrelated to the queue of release
// requests.
type jobQueue struct {
	// topic labels the queue's failures in the metrics.
	topic Topic
	kind  string // release, index or approval
	// slots has one unit for each job that may run concurrently.
	slots   *semaphore.Weighted
	running sync.WaitGroup
	// changed wakes the callers of await.
	changed  *broadcast
	failures failureTracker
}

func newJobQueue(topic Topic, kind string, atOnce int64) *jobQueue {
	return &jobQueue{topic: topic, kind: kind, slots: semaphore.NewWeighted(atOnce), changed: newBroadcast()}
}

// acquireSlots waits for one free slot, also acquires all other free slots, and returns
// their number.
func (q *jobQueue) acquireSlots(ctx context.Context) (n int, err error) {
	if err := q.slots.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	for n = 1; q.slots.TryAcquire(1); n++ {
	}
	return n, nil
}

// runDueJobs claims as many jobs as q has free slots, and calls do for each in a new
// goroutine. It repeats that whenever a slot is free, so a slow job does not block the
// others. It returns when no job is due, without waiting for the running jobs.
func runDueJobs[J any](ctx context.Context, q *jobQueue, claim func(ctx context.Context, limit int, lease time.Duration) ([]J, error), do func(J)) error {
	for {
		room, err := q.acquireSlots(ctx)
		if err != nil {
			return err
		}
		claimed, err := claim(ctx, room, leaseTime)
		q.slots.Release(int64(room - len(claimed)))
		if err != nil || len(claimed) == 0 {
			return err
		}
		for _, j := range claimed {
			q.running.Go(func() {
				defer q.slots.Release(1)
				do(j)
			})
		}
	}
}

// await implements a long poll. It calls read at once and after each change. read returns
// the reason why the polled request is still waiting, or "" if it is finished. await
// returns when read fails, when the reason is empty or differs from the first one, when ctx
// ends, or when seconds have passed. seconds is capped at [bus.MaxWait].
func (q *jobQueue) await(ctx context.Context, seconds int, read func() (waitsFor string, err error)) error {
	timer := time.NewTimer(time.Duration(min(seconds, bus.MaxWait)) * time.Second)
	defer timer.Stop()
	firstReason := ""
	for timedOut := seconds <= 0; ; {
		changed := q.changed.wait() // subscribe before reading, so that no change is missed
		reason, err := read()
		firstReason = cmp.Or(firstReason, reason)
		if err != nil || timedOut || reason == "" || reason != firstReason {
			return err
		}
		select {
		case <-changed:
		case <-timer.C:
			timedOut = true
		case <-ctx.Done():
			return bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
	}
}

// withDelay returns reason, followed by the cause of any delay in publishing the log.
func (c *Coordinator) withDelay(reason string) string {
	if delay := c.prover.Delay(); delay != "" {
		return reason + "; the log is " + delay
	}
	return reason
}

const (
	// leaseTime is the length of a lease, and so the time for which a crashed or frozen
	// coordinator can delay a decision or a signature. A working coordinator extends its
	// leases every extendPause, so a lease survives several failed extensions.
	leaseTime   = 10 * time.Second
	extendPause = 2 * time.Second

	// longestRetry is the longest backoff between two attempts at a job.
	longestRetry = 10 * time.Second
)

// job is one step towards signing a release, an index or an approval. A coordinator replica
// leases the step from the store, so that other replicas leave it alone. job hides the
// differences between the three kinds from [Coordinator.runLeased].
type job struct {
	id       attest.Digest
	attempts int // how often this step was leased, this time included
	// certificate is the fingerprint of the signing certificate. It is set only for a
	// release, which has one job per certificate.
	certificate string
	// mayDecideAgain is true if an error of kind [bus.KindConflict] should lead to a new
	// decision instead of a refusal.
	mayDecideAgain bool

	// step calls the signer and stores the result, which ends the lease.
	step func(context.Context) error
	// retry moves the end of the lease to retryAt, when the job can be claimed again. If
	// redecide is true, it discards the decision. An empty reason keeps the stored
	// reason.
	retry func(ctx context.Context, reason string, retryAt time.Time, redecide bool) error
	// refuse ends the job unsigned.
	refuse func(ctx context.Context, why error) error
}

// runLeased runs j.step, and extends the lease while it runs. If the step fails, runLeased
// schedules a retry or refuses the job. If the lease is lost, the database is unavailable
// or ctx ends, it records nothing, and the job can be claimed again when its lease expires.
func (c *Coordinator) runLeased(ctx context.Context, q *jobQueue, j job) {
	log := c.log.With(slog.Any(q.kind, j.id))
	// With an empty reason and without redecide, j.retry only extends the lease.
	leaseCtx, stopHolding := c.holdLease(ctx, func(ctx context.Context, until time.Time) error { return j.retry(ctx, "", until, false) })
	err := j.step(leaseCtx)
	lost := errors.Is(context.Cause(leaseCtx), ErrFenced)
	stopHolding()

	// Record the outcome of the step.
	switch {
	case err == nil:
		q.failures.recordSuccess(j)
	// The step was canceled because the lease was lost, whatever its error says.
	case lost:
		err = ErrFenced
	// The step itself failed: the lease is not lost, the database is available, and the
	// coordinator is not stopping.
	case !errors.Is(err, ErrFenced) && !errors.Is(err, ErrUnavailable) && ctx.Err() == nil:
		log.WarnContext(ctx, "not signed", slog.Any("kind", toBusError(err).Kind), slog.Any("reason", err))
		err = c.retryOrRefuse(ctx, q, j, err)
	}

	// If err is still set, no outcome was stored.
	switch {
	case errors.Is(err, ErrFenced):
		log.WarnContext(ctx, "lease lost to another worker")
	case err != nil && ctx.Err() == nil:
		c.metrics.failures.WithLabelValues(string(q.topic)).Inc()
		log.WarnContext(ctx, "signing interrupted, retrying when the lease ends", slog.Any("reason", err))
	}
}

// retryOrRefuse handles a step that failed with the error why. It refuses the job if the
// failure is final, and otherwise schedules a retry. It returns any error from the store.
func (c *Coordinator) retryOrRefuse(ctx context.Context, q *jobQueue, j job, why error) error {
	kind := toBusError(why).Kind
	c.metrics.unsigned.WithLabelValues(string(kind)).Inc()
	// countSilence and countFailure record the failure, and report whether to give up.
	if q.failures.countSilence(j, why) {
		return j.refuse(ctx, bus.Errorf(bus.KindDenied,
			"the signer did not answer about this %s %d times; check its log for a crash, then submit the %[1]s again", q.kind, maxSilentAttempts))
	}
	// A conflict that a new decision may resolve does not count as a failure.
	redecide := kind == bus.KindConflict && j.mayDecideAgain
	if !redecide && q.failures.countFailure(j, why) {
		return j.refuse(ctx, why)
	}
	pause := retry.Backoff(firstPause, longestRetry, j.attempts)
	// A release is given up only after several refusals in a row, so retry soon.
	if isRefusal(why) {
		pause = notReadyPause
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	return j.retry(ctx, "not signed yet: "+why.Error(), now.Add(retry.Jitter(pause)), redecide)
}

// holdLease calls extend periodically to renew a lease for [leaseTime], until stopHolding
// is called. It skips renewals while this replica is unable to work, so that another can
// take over. If extend reports that the lease is lost, leaseCtx is canceled with the
// cause [ErrFenced].
func (c *Coordinator) holdLease(ctx context.Context, extend func(ctx context.Context, until time.Time) error) (leaseCtx context.Context, stopHolding func()) {
	leaseCtx, lose := context.WithCancelCause(ctx)
	var extending sync.WaitGroup
	extending.Go(func() {
		ticker := time.NewTicker(extendPause)
		defer ticker.Stop()
		for {
			select {
			case <-leaseCtx.Done():
				return
			case <-ticker.C:
			}
			if !c.able() {
				continue
			}
			now, err := c.store.Now(leaseCtx)
			if err == nil {
				err = extend(leaseCtx, now.Add(leaseTime))
			}
			if errors.Is(err, ErrFenced) {
				lose(err)
			}
		}
	})
	return leaseCtx, func() {
		lose(nil)
		extending.Wait()
	}
}

// retryStore calls store, and retries with backoff while the database is unavailable, until
// ctx ends. Use it to store signatures: giving up would make the HSM sign a second time.
func (c *Coordinator) retryStore(ctx context.Context, store func() error) error {
	pauses := retry.Pauses{First: firstPause, Longest: extendPause}
	for {
		err := store()
		if !errors.Is(err, ErrUnavailable) {
			return err
		}
		c.log.WarnContext(ctx, "storing signatures failed, retrying", slog.Any("reason", err))
		if pauses.Wait(ctx) != nil {
			return err
		}
	}
}

const (
	// maxFailedAttempts limits the attempts at a step of an index or approval whose error
	// is neither transient nor a refusal.
	maxFailedAttempts = 5
	// maxSilentAttempts limits how often the signer may receive a job's request without
	// replying. The request may be crashing the signer, and other requests wait behind it.
	maxSilentAttempts = 3
	// maxRefusals is the number of consecutive refusals that end a release. One is not
	// enough, because a signer that is shutting down may refuse the requests in progress.
	maxRefusals = 3
)

// failureTracker counts the failures of signing jobs in memory, and decides when to give
// up on a job. It sees only the attempts of this replica. The zero value is ready to use,
// and it is safe for concurrent use.
//
// It distinguishes three kinds of failure:
//
//   - A silence: the request to the signer timed out although the bus was connected.
//   - A refusal: the signer or the coordinator rejects this request; see [isRefusal].
//   - Any other error, such as an outage.
//
// An index or an approval is cheap to submit again. A release would have to be built
// again, so it is given up only if the cause seems to lie in the release itself, and not
// in an outage. A job is for a release if its certificate is not empty.
type failureTracker struct {
	mu      sync.Mutex
	streaks map[attest.Digest]streak
	signed  map[string]int // how many releases each certificate has signed
}

// streak counts the failures of one job: requests that the signer left unanswered (silent),
// and consecutive refusals.
type streak struct {
	silent, refused int
	signedAtSilence int // failureTracker.signed for the job's certificate, when silent last grew
}

// update calls change with the streak of id while it holds the lock, and returns change's
// result. It deletes the streak if that result is true, or if the streak is empty.
func (f *failureTracker) update(id attest.Digest, change func(*streak) (done bool)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streaks == nil {
		f.streaks = map[attest.Digest]streak{}
		f.signed = map[string]int{}
	}
	s := f.streaks[id]
	done := change(&s)
	f.streaks[id] = s
	if done || s.silent+s.refused == 0 {
		delete(f.streaks, id)
	}
	return done
}

// recordSuccess deletes the streak of j, and counts a success for its certificate.
func (f *failureTracker) recordSuccess(j job) {
	f.update(j.id, func(*streak) bool {
		f.signed[j.certificate]++
		return true
	})
}

// countSilence counts err if it means that the signer received the request and did not
// reply. It reports whether the count has reached maxSilentAttempts.
//
// A signer that is not running receives no request, so that does not count. For a release,
// a further silence counts only if its certificate has signed something else since the last
// one, because otherwise the HSM may simply hang. Other errors reset the count, unless
// their kind is [bus.KindUnavailable].
func (f *failureTracker) countSilence(j job, err error) bool {
	return f.update(j.id, func(s *streak) bool {
		_, silent := errors.AsType[bus.Unanswered](err)
		switch {
		// A silence counts if the job is for an index or an approval, if it is the first,
		// or if the certificate has signed another release since the last counted one.
		case silent && (j.certificate == "" || s.silent == 0 || f.signed[j.certificate] > s.signedAtSilence):
			s.silent++
			s.signedAtSilence = f.signed[j.certificate]
		case bus.KindOf(err) != bus.KindUnavailable:
			s.silent = 0
		}
		return s.silent == maxSilentAttempts
	})
}

// countFailure records that a step of j failed with err, and reports whether to give up.
// It is not called for a conflict that leads to a new decision.
//
// A release is given up after maxRefusals consecutive refusals (see [isRefusal]).
//
// An index or approval is given up at once after a denial, a conflict or invalid input.
// It is not given up after a transient error. After any other error, it is given up if it
// has had at least maxFailedAttempts attempts.
func (f *failureTracker) countFailure(j job, err error) bool {
	if j.certificate != "" {
		return f.countRefusal(j.id, isRefusal(err))
	}
	kind := toBusError(err).Kind
	transient := kind == bus.KindNotReady || kind == bus.KindUnavailable
	return isRefusalKind(kind) || !transient && j.attempts >= maxFailedAttempts
}

// countRefusal extends the release's streak of refusals if refused is true, and otherwise
// resets it. It reports whether the streak has reached maxRefusals.
func (f *failureTracker) countRefusal(release attest.Digest, refused bool) bool {
	return f.update(release, func(s *streak) bool {
		s.refused++
		if !refused {
			s.refused = 0
		}
		return s.refused == maxRefusals
	})
}

func isRefusalKind(kind bus.Kind) bool {
	return kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict
}

// isRefusal reports whether err is a refusal of this particular request, by the signer or
// by a check of the coordinator such as [Coordinator.proveDecision]. A denial for lack of a
// policy in force is not, because the signer then denies every request until the admins
// sign a new policy.
func isRefusal(err error) bool {
	return bus.Answered(err) && isRefusalKind(bus.KindOf(err)) && reason.OfError(err) != bus.CodeNoPolicy
}

// callSigner runs call, a request to the signer, with the given timeout. It does not send
// the request while checkSignerIsInformed fails. about names the subject of the request in
// errors.
func (c *Coordinator) callSigner(ctx context.Context, about string, timeout time.Duration, call func(context.Context) (bus.SignReply, error)) (bus.SignReply, error) {
	if err := c.checkSignerIsInformed(ctx); err != nil {
		return bus.SignReply{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := call(ctx)
	if refusal, ok := errors.AsType[*bus.Error](err); ok && bus.Answered(err) {
		return reply, refusal // unwrapped, because users read this message and the bus subject would not help them
	}
	if err != nil {
		return reply, fmt.Errorf("asking the signer about %s: %w", about, err)
	}
	return reply, nil
}

// checkSignerIsInformed returns an error of kind [bus.KindNotReady] while the published log
// lacks one of these stored entries: a policy, an admin's withdrawal of files, a statement
// of what a restore has lost, the lifting of either, a permission to roll an index back, or
// the revocation of a key. The signer reads only the published log, so it could sign
// something that the admins have stopped, or refuse something that they allow.
func (c *Coordinator) checkSignerIsInformed(ctx context.Context) error {
	switch serial, err := c.store.UnpublishedPolicy(ctx); {
	case err != nil:
		return err
	case serial > 0:
		return bus.Errorf(bus.KindNotReady, "policy %d is not in the published log yet", serial)
	}
	if unpublished, err := c.store.UnpublishedWithdrawal(ctx); err != nil || !unpublished {
		return err
	}
	return bus.Errorf(bus.KindNotReady, "a rollback, a revocation, a withdrawal, or its lifting, is not in the published log yet")
}

// policyOfDecision returns the policy with the given digest, loading new policies if
// necessary. serial is used only in the error.
func (c *Coordinator) policyOfDecision(ctx context.Context, digest attest.Digest, serial uint64) (*policy.Version, error) {
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	if err := c.refreshPolicies(ctx); err != nil { // the signer may have read it from the log before this replica loaded it
		return nil, err
	}
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	return nil, bus.Errorf(bus.KindNotReady, "policy %d, under which the signer decided, is not loaded yet", serial)
}

// decisionEntry returns the log entry for a verified decision. It returns an error if the
// decision is dated too far in the future.
func (c *Coordinator) decisionEntry(ctx context.Context, sealed *attest.Envelope, under *policy.Version, signer string, decided attest.Time) (Entry, error) {
	now, err := c.store.Now(ctx)
	if err != nil {
		return Entry{}, err
	}
	if err := checkDecisionTime(decided, now); err != nil {
		return Entry{}, err
	}
	key, err := under.SignerKey(signer)
	if err != nil {
		return Entry{}, err
	}
	return newLogEntry(sealed, key)
}

// proveDecision returns the inclusion proof of the decision at index. under is the
// decision's policy, and must accept the log key and witnesses of the proof's checkpoint (a
// signed tree head). If there is no such checkpoint, the error has the kind
// [bus.KindNotReady]. If that policy is no longer the newest, the kind is
// [bus.KindConflict] instead, because the checkpoint may never come.
func (c *Coordinator) proveDecision(ctx context.Context, index int64, under *policy.Version) (translog.Proof, error) {
	proof, err := c.prover.Proof(ctx, index, under)
	switch {
	case !errors.Is(err, ErrNotFound):
		return proof, err
	case under.Digest != c.trust.Newest().Digest:
		return proof, bus.Errorf(bus.KindConflict, "the witnesses or the log key of policy %d were replaced before the decision was cosigned", under.Serial)
	}
	return proof, bus.Errorf(bus.KindNotReady, "no checkpoint over entry %d, the decision, is witnessed as policy %d requires", index, under.Serial)
}

// openSigned verifies the signer's statement e about its signatures, and returns the
// statement and its log entry. It accepts a signer key of decidedUnder or of newest,
// because another signer may have taken over since the decision.
func openSigned[S any](e *attest.Envelope, open func(*attest.Envelope, attest.Keys) (S, error), decidedUnder, newest *policy.Version) (statement S, logged Entry, err error) {
	for _, version := range []*policy.Version{decidedUnder, newest} {
		// Remember the key that open looks up, because the log entry needs it.
		var key attest.VerifierKey
		statement, err = open(e, func(name string) (_ attest.VerifierKey, err error) {
			key, err = version.SignerKey(name)
			return key, err
		})
		if err == nil {
			logged, err = newLogEntry(e, key)
			break
		}
	}
	return statement, logged, err
}

// certificateOf parses the certificate that the signer sent, and checks that it has the
// fingerprint from the signer's statement.
func certificateOf(sent []byte, fingerprint string) (*openpgp.Certificate, error) {
	certificate, err := openpgp.ParseCertificate(sent)
	if err != nil {
		return nil, fmt.Errorf("certificate from the signer: %w", err)
	}
	if certificate.Fingerprint() != fingerprint {
		return nil, fmt.Errorf("signer's statement is about certificate %s, but it sent %s", fingerprint, certificate.Fingerprint())
	}
	return certificate, nil
}
