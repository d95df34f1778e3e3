package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// job is a verified task.
type job struct {
	id      attest.Digest
	task    bus.Task
	request attest.Request
	opening attest.Opening
	source  attest.Digest
	// What the policy says of build environments, tags and file names.
	archives []policy.Archive
	suite    *policy.Suite

	checking     sync.Mutex // a build checks several outputs at once
	checkedNames []string
}

// checkFileName applies the suite's tag rules to a name, and notes the name: the rules of a later
// attempt must permit it too.
func (j *job) checkFileName(source, name string) error {
	j.checking.Lock()
	defer j.checking.Unlock()
	j.checkedNames = append(j.checkedNames, name)
	return j.suite.CheckFileName(source, name)
}

// jobOf reads a task that was verified before, when its build began.
func jobOf(t bus.Task) (*job, error) {
	j := &job{id: t.Opening.Digest(), task: t}
	var err error
	if j.opening, err = attest.ParseOpening(t.Opening.Payload); err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	if j.request, err = attest.ParseRequest(t.Request.Payload); err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	if j.source, err = j.request.Recipe.SourceDigest(); err != nil {
		return nil, fmt.Errorf("release %s: %w", j.id, err)
	}
	return j, nil
}

// retryLaterError is the reason to put a task back: it may be good in a moment.
type retryLaterError struct{ err error }

func (e *retryLaterError) Error() string { return e.err.Error() }
func (e *retryLaterError) Unwrap() error { return e.err }

// verify checks opening and request against the agent's own policy, before
// anything of the task is run. It refuses what could never be decided: the
// agent's time would be the attacker's.
func (a *Agent) verify(ctx context.Context, t bus.Task) (*job, error) {
	claimed, err := attest.ParseOpening(t.Opening.Payload)
	if err != nil {
		return nil, err
	}
	p, err := a.policyOf(ctx, claimed.Policy)
	if err != nil {
		return nil, err
	}
	j := &job{id: t.Opening.Digest(), task: t}
	if j.opening, err = attest.OpenOpening(t.Opening, p.CoordinatorKey); err != nil {
		return nil, err
	}
	if j.request, err = attest.OpenRequest(t.Request, p.PublisherKey); err != nil {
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
	if err := a.invited(p, suite, j, attest.At(now)); err != nil {
		return nil, err
	}
	j.suite, j.archives = suite, p.SuiteArchives(suite)
	j.source, err = j.request.Recipe.SourceDigest()
	return j, err
}

// errForOthers marks a task that is good, but for other rebuilders. The bus gives every task to all.
var errForOthers = errors.New("the release is for other rebuilders")

// invited reports why a vote of this agent would not count.
func (a *Agent) invited(p *policy.Version, s *policy.Suite, j *job, at attest.Time) error {
	architecture := j.request.Architecture
	for _, r := range p.Invited(s, architecture) {
		switch {
		case r.Key.Name() != a.Name:
			continue
		case r.Key.String() != a.Key.VerifierKey.String():
			a.workChanged() // the next heartbeat says so
			// The task is good: it is for this agent after a restart with the right key, or for another one.
			return &retryLaterError{a.wrongKey(p)}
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

// policyOf returns the policy of a task, which must be the newest: a release is
// decided under no other, and a key that the newest policy has
// dropped may be in anybody's hands.
func (a *Agent) policyOf(ctx context.Context, digest attest.Digest) (*policy.Version, error) {
	if err := a.Ready(ctx); err != nil {
		return nil, &retryLaterError{err}
	}
	if _, ok := a.Trust.ByDigest(digest); !ok {
		if err := a.refresh(ctx); err != nil {
			return nil, err
		}
	}
	v, ok := a.Trust.ByDigest(digest)
	if !ok {
		return nil, fmt.Errorf("policy %s does not follow from the pinned one; check that the setting policy names a policy of this installation", digest.Short())
	}
	if !slices.ContainsFunc(v.Rebuilders, func(r policy.Rebuilder) bool { return r.Key.Name() == a.Name }) {
		// A new rebuilder finds the tasks from before it was added.
		return nil, fmt.Errorf("%w: its policy %d has no rebuilder %s", errForOthers, v.Serial, a.Name)
	}
	if newest := a.Trust.Newest(); newest.Digest != digest {
		return nil, fmt.Errorf("policy %d of the opening is superseded by policy %d", v.Serial, newest.Serial)
	}
	return v, nil
}

// refresh asks the coordinator for the signed policies after the newest one
// known here. If the admins signed one that this program cannot read, the agent halts.
func (a *Agent) refresh(ctx context.Context) error {
	known := a.Trust.Newest().Serial
	if !complete(a.Trust) {
		reply, err := a.Bus.Policies(ctx, bus.PolicyRequest{})
		if err == nil {
			err = a.Spool.trace(a.Trust, reply.Policies)
		}
		if err != nil { // the newer ones matter more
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
			return &retryLaterError{err} // the policy is valid, and the fault is this machine's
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
