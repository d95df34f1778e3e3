package installcheck

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// apt and pacman run this check as a hook, and wait for it without a time limit. So the
// steps that wait for another program have their own timeouts. Downloads are limited by
// each [Mirror] instead.
const (
	// longWait is how long a step may take before the user is told what the hook is waiting for.
	longWait = 10 * time.Second
	// maxWait limits the wait for the programs of a package manager, and the wait for the lock.
	maxWait = 5 * time.Minute
)

// withStepTimeout returns a context that ends after maxWait, for a step that depends on
// another program. After longWait, it reports activity through m.Waiting. The caller must
// call done after the step.
func (m *Machine) withStepTimeout(ctx context.Context, activity string) (_ context.Context, done func()) {
	timeout := failure.Newf(failure.Unavailable, "gave up after %v of %s", maxWait, activity)
	ctx, cancel := context.WithTimeoutCause(ctx, maxWait, failure.Advise(timeout, "run ps -ef to find the process that hangs, end it, and retry"))
	announcement := time.AfterFunc(longWait, func() { m.Waiting("still " + activity) })
	return ctx, func() {
		announcement.Stop()
		cancel()
	}
}

// withManagerTimeout is [Machine.withStepTimeout] for a step that runs programs of a
// package manager.
func (m *Machine) withManagerTimeout(ctx context.Context, manager policy.IndexFormat) (_ context.Context, done func()) {
	return m.withStepTimeout(ctx, "reading the settings and files of "+string(manager))
}

// withManagerTimeout calls [Machine.withManagerTimeout] for the package manager whose
// indexes s examines. All repositories in s.enabled have the same manager, so it uses the
// first one.
func (s *survey) withManagerTimeout(ctx context.Context) (_ context.Context, done func()) {
	r := s.enabled[0]
	return r.machine.withManagerTimeout(ctx, r.Manager)
}

func (m *Machine) open(ctx context.Context, manager policy.IndexFormat) (Store, error) {
	ctx, done := m.withManagerTimeout(ctx, manager)
	defer done()
	return m.Managers[manager].Open(ctx)
}

func (r *repository) locate(ctx context.Context) (string, error) {
	ctx, done := r.machine.withManagerTimeout(ctx, r.Manager)
	defer done()
	return r.machine.Managers[r.Manager].Locate(ctx, r.Location)
}

func (m *Machine) hooks(ctx context.Context, manager policy.IndexFormat) ([]Hook, error) {
	ctx, done := m.withManagerTimeout(ctx, manager)
	defer done()
	return m.Managers[manager].Hooks(ctx, m.hookCommand())
}
