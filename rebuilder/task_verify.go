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
