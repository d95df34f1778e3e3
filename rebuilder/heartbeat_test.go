package rebuilder_test

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// listener is a bus that keeps heartbeats, and takes nothing else of that subject.
type listener struct {
	*faultyBus

	mu    sync.Mutex
	heard []bus.Working
}

func (l *listener) Explain(_ context.Context, _ string, q bus.ExplainRequest) (bus.ExplainReply, error) {
	if q.Working == nil {
		return bus.ExplainReply{}, bus.Errorf(bus.KindInvalid, "message is malformed")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard = append(l.heard, *q.Working)
	return bus.ExplainReply{}, nil
}

func (l *listener) all() []bus.Working {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.heard)
}

func TestAnAgentSaysWhatItIsAndThatItStopsUnderOneNameAcrossRestarts(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	spool := t.TempDir()
	run := func() []bus.Working {
		p := h.newAgentWithSpool(t, spool)
		l := &listener{faultyBus: p.faults}
		p.Bus, p.Version, p.Slots = l, "v1.2.3", 2 // without an Explainer: it shares no logs
		p.start(t)
		testkit.Eventually(t, "heartbeat", func() bool { return len(l.all()) > 0 })
		p.stop()
		return l.all()
	}
	heard := run()
	first, last := heard[0], heard[len(heard)-1]
	if s := first.State; s.Version != "v1.2.3" || s.Slots != 2 || s.FreeBytes <= 0 || s.Stopped || !last.State.Stopped {
		t.Errorf("first heartbeat %+v, last one %+v", s, last.State)
	}
	if again := run()[0]; again.Agent != first.Agent {
		t.Errorf("agent %q is %q after a restart", first.Agent, again.Agent)
	}
}
