package rebuilder_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// states is a bus that tells the states of releases. It does not answer about others.
type states struct {
	*faultyBus

	of      sync.Map
	asked   atomic.Int64
	handled atomic.Int64 // tasks
}

func (p *testAgent) withStates() *states {
	s := &states{faultyBus: p.faults}
	p.faults.handled = func(bus.TaskMessage) { s.handled.Add(1) }
	p.Bus = s
	return s
}

func (s *states) Status(_ context.Context, q bus.StatusRequest) (bus.StatusReply, error) {
	defer s.asked.Add(1)
	state, ok := s.of.Load(q.Release)
	if !ok {
		return bus.StatusReply{}, bus.Errorf(bus.KindUnavailable, "database is away")
	}
	return bus.StatusReply{Release: &bus.ReleaseStatus{Release: q.Release, State: bus.State(state.(string))}}, nil
}

// wantNothingAbout fails if there is a statement about a release. It builds another release first,
// which shows that the slot is free, and that what was published before has arrived.
func (h *fixture) wantNothingAbout(t *testing.T, orders ...*testTask) {
	t.Helper()
	h.wantOutcome(t, h.sendNew(t), attest.Built)
	for _, o := range orders {
		if said := h.statements(t, o.release); len(said) > 0 {
			t.Errorf("%s was reported about %s", said[0].Outcome, o.request.Version)
		}
	}
}

func TestAReleaseThatEndsIsCutOffOrNeverBuiltAndNoFailureIsReported(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	s := p.withStates()
	running, queued, failing := h.newTask(t), h.newTask(t), h.newTask(t)
	p.quick.during = func(ctx context.Context, job backend.Job, _ *backend.Site) error {
		switch job.Version {
		case running.request.Version:
			s.of.Store(queued.release, "expired")
			s.of.Store(running.release, "withdrawn")
			<-ctx.Done()
			return ctx.Err()
		case failing.request.Version: // before the agent has asked again
			s.of.Store(failing.release, "withdrawn")
			return fault(attest.CauseDisk, "free space")
		}
		return nil
	}
	h.send(t, running, queued, failing)
	p.start(t)
	h.wantNothingAbout(t, running, queued, failing)
	if n := p.quick.count(queued); n > 0 || p.has(running) || p.has(failing) {
		t.Errorf("%d builds of the queued release; left in the spool: %t, %t", n, p.has(running), p.has(failing))
	}
	testkit.Eventually(t, "all tasks ended", func() bool {
		b, err := p.faults.Bus.(*bus.Conn).Backlog(t.Context(), name)
		return err == nil && b == bus.Backlog{}
	})
}

func TestABuildGoesOnWhileItsVoteMayCountOrBeShown(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	s := p.withStates()
	begun, open := p.quick.gate()
	p.start(t)
	for _, state := range []string{"", "held", "signed", "conflict"} {
		o := h.newTask(t)
		if state != "" {
			s.of.Store(o.release, state)
		}
		h.send(t, o)
		<-begun
		before := s.asked.Load()
		testkit.Eventually(t, "a question during the build", func() bool { return s.asked.Load() > before })
		open <- struct{}{}
		h.wantOutcome(t, o, attest.Built)
	}
}

func TestAReleaseThatEndedWhileTheAgentWasStoppedIsNeitherRetriedNorReported(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	first := h.newAgent(t)
	first.Retry = shortPause
	first.faults.publish = func(bus.EncodedVote, func() error) error { return bus.Errorf(bus.KindUnavailable, "no bus") }
	first.quick.during = func(context.Context, backend.Job, *backend.Site) error { return fault(attest.CauseDisk, "free space") }
	s := first.withStates()
	o := h.sendNew(t)
	first.start(t)
	testkit.Eventually(t, "a failed try", func() bool { return s.handled.Load() > 0 })
	first.stop()

	second := h.newAgentWithSpool(t, first.spool)
	second.withStates().of.Store(o.release, "withdrawn")
	second.start(t)
	testkit.Eventually(t, "the report is dropped", func() bool { return !second.has(o) })
	h.wantNothingAbout(t, o)
	if n := second.quick.count(o); n > 0 {
		t.Errorf("%d further builds", n)
	}
}
