//go:build e2e

package bus_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// rawSigner joins the signers with a handler that knows nothing of replicas.
func rawSigner(t *testing.T, h *testBus, handle nats.MsgHandler) {
	t.Helper()
	nc := h.Connect(t, hsm).Raw()
	testkit.Must(nc.QueueSubscribe("signer.v1.sign", "signers", handle))
	testkit.Check(t, nc.Flush())
}

// signAside asks for a signature, and returns where the result arrives.
func signAside(t *testing.T, c *bus.Conn) <-chan error {
	t.Helper()
	ctx := timeoutContext(t)
	ended := make(chan error, 1)
	go func() {
		_, err := c.Sign(ctx, bus.SignRequest{})
		ended <- err
	}()
	return ended
}

func TestE2ERequestsPassAFrozenReplica(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	var binding atomic.Int64 // requests that it would handle when it is thawed
	replies := map[string]bool{}
	rawSigner(t, h, func(m *nats.Msg) {
		if replies[m.Reply] {
			t.Errorf("a second message wants its answer on %s, which NATS would refuse", m.Reply)
		}
		replies[m.Reply] = true
		if m.Header.Get("Reprosign-For") == "any" {
			binding.Add(1)
		}
	})
	well := startReplica(t, h, signs)
	signMany(t, h.Connect(t, one))
	well.wantHandled(t, manyRequests)
	if n := binding.Load(); n != 1 {
		t.Errorf("the frozen replica was waited for %d times, want once", n)
	}
}

func TestE2EARequestLeavesAReplicaThatBecomesUnable(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	sick := startReplica(t, h, hangs)
	ended := signAside(t, h.Connect(t, one))
	testkit.Eventually(t, "the request", func() bool { return sick.handled.Load() == 1 })
	startReplica(t, h, signs)
	setAbility(t, sick.conn, errAway)
	testkit.Check(t, receive(t, ended))
}

func TestE2ESlowAndWaitingRequestsStayWhereTheyAre(t *testing.T) {
	t.Parallel()
	const requests = 6 // more than a signer handles at a time
	h := startTestBus(t)
	work, finish := context.WithCancel(t.Context())
	defer finish()
	slow := startReplica(t, h, func(context.Context) *bus.Error { return hangs(work) })
	c := h.Connect(t, one)
	var all []<-chan error
	for range requests {
		all = append(all, signAside(t, c))
	}
	testkit.Eventually(t, "a probe for each", func() bool { return slow.conn.Raw().Stats().InMsgs >= 2*requests })
	idle := startReplica(t, h, signs)
	<-time.After(7 * time.Second) // the length of the work: a lost request would be repeated by now
	finish()
	for _, ended := range all {
		testkit.Check(t, receive(t, ended))
	}
	slow.wantHandled(t, requests)
	idle.wantHandled(t, 0)
}

func TestE2EAReleasedReplicaThatRefusesProbesIsWaitedFor(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	var request *nats.Msg
	rawSigner(t, h, func(m *nats.Msg) {
		if request == nil {
			request = m
			return
		}
		_ = m.RespondMsg(&nats.Msg{
			Header: nats.Header{micro.ErrorCodeHeader: {"invalid"}}, Data: []byte(`{"error":{"kind":"invalid","message":"malformed"}}`),
		})
		_ = request.Respond([]byte("{}"))
	})
	testkit.Check(t, receive(t, signAside(t, h.Connect(t, one))))
}
