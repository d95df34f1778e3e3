//go:build e2e

package bus_test

import (
	"context"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// TestE2EWhoWaitsAsksAnotherCoordinatorWhenTheFirstIsKilled ends a coordinator's
// connection while two clients wait for its answers.
func TestE2EWhoWaitsAsksAnotherCoordinatorWhenTheFirstIsKilled(t *testing.T) {
	h := startTestBus(t)
	asked, killed := make(chan bus.StatusRequest, 10), make(chan struct{})
	first := h.Connect(t, one)
	served := make(chan error, 1)
	go func() {
		served <- first.ServeAPI(t.Context(), &fakeAPI{status: func(_ context.Context, q bus.StatusRequest) bus.StatusReply {
			asked <- q
			<-killed
			return bus.StatusReply{}
		}})
	}()
	// Two questions fit in, a lost one and the next.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	p := h.Connect(t, press)
	release, index := make(chan error, 1), make(chan error, 1)
	go func() {
		r, err := p.Status(ctx, bus.StatusRequest{Release: digestOf("x"), WaitFor: "signed"})
		if err == nil && r.Release.State != "signed" {
			t.Errorf("release is %s", r.Release.State)
		}
		release <- err
	}()
	go func() {
		r, err := p.AwaitIndex(ctx, digestOf("y"))
		if err == nil && r.State != bus.IndexSigned {
			t.Errorf("index is %s", r.State)
		}
		index <- err
	}()
	receive(t, asked)
	receive(t, asked)
	serveAPI(t, h, two, &fakeAPI{status: func(_ context.Context, q bus.StatusRequest) bus.StatusReply {
		if q.Index.IsZero() {
			return bus.StatusReply{Release: &bus.ReleaseStatus{State: "signed", Votes: []bus.VoteStatus{}}}
		}
		return bus.StatusReply{Index: &bus.IndexStatus{State: bus.IndexSigned}}
	}})
	first.Raw().Close()
	close(killed)
	wantKind(t, receive(t, served), bus.KindUnavailable, "connection closed")
	for what, answered := range map[string]chan error{"release": release, "index": index} {
		if err := receive(t, answered); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}
