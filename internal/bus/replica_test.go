package bus_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// manyRequests reach both of two replicas.
const manyRequests = 24

// replica is a signer that counts the requests that it handles.
type replica struct {
	bus.Signer

	conn    *bus.Conn
	sign    func(context.Context) *bus.Error
	handled atomic.Int64
}

func (r *replica) Sign(ctx context.Context, _ bus.SignRequest) bus.SignReply {
	r.handled.Add(1)
	return bus.SignReply{Error: r.sign(ctx)}
}

func (r *replica) wantHandled(t *testing.T, want int64) {
	t.Helper()
	if got := r.handled.Load(); got != want {
		t.Errorf("the replica has handled %d requests, want %d", got, want)
	}
}

func startReplica(t *testing.T, h *testBus, sign func(context.Context) *bus.Error) *replica {
	t.Helper()
	r := &replica{conn: h.Connect(t, hsm), sign: sign}
	before := r.conn.Raw().NumSubscriptions()
	run(t, func(ctx context.Context) error { return r.conn.ServeSigner(ctx, r) })
	testkit.Eventually(t, "both subjects", func() bool { return r.conn.Raw().NumSubscriptions() >= before+2 })
	testkit.Check(t, r.conn.Raw().Flush())
	return r
}

func signs(context.Context) *bus.Error { return nil }

func lacksKey(context.Context) *bus.Error { return bus.Errorf(bus.KindUnavailable, "no such key") }

func hangs(ctx context.Context) *bus.Error {
	<-ctx.Done()
	return nil
}

// setAbility has a party's check end with err once.
func setAbility(t *testing.T, c *bus.Conn, err error) {
	t.Helper()
	stop := testkit.Background(t, func(ctx context.Context) error {
		return c.WatchAbility(ctx, func(context.Context) error { return err })
	})
	defer stop()
	testkit.Eventually(t, "the check", func() bool { return (c.Unable() == nil) == (err == nil) })
}

func signMany(t *testing.T, c *bus.Conn) {
	t.Helper()
	for range manyRequests {
		_, err := c.Sign(timeoutContext(t), bus.SignRequest{})
		testkit.Check(t, err)
	}
}

func TestAnUnableReplicaTakesNoRequestWhileAnotherCan(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	sick := startReplica(t, h, signs)
	well := startReplica(t, h, signs)
	setAbility(t, sick.conn, errAway)
	signMany(t, h.Connect(t, one))
	sick.wantHandled(t, 0)
	well.wantHandled(t, manyRequests)
}

func TestWhatIsUnavailableAtOneReplicaIsAskedOfAnother(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	startReplica(t, h, lacksKey)
	well := startReplica(t, h, signs)
	signMany(t, h.Connect(t, one))
	well.wantHandled(t, manyRequests)
}

func TestIfNoReplicaCanWorkOneSaysWhy(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	c := h.Connect(t, one)
	for _, unable := range []error{errAway, errAway, nil} {
		setAbility(t, startReplica(t, h, lacksKey).conn, unable)
		_, err := c.Sign(timeoutContext(t), bus.SignRequest{})
		wantKind(t, err, bus.KindUnavailable, "no such key")
	}
}

func TestATimeoutAtAnUnableReplicaHasItsReason(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	c := h.Connect(t, one)
	lone := startReplica(t, h, hangs)
	setAbility(t, lone.conn, errAway)
	var err error
	for timeout := 20 * time.Millisecond; lone.handled.Load() == 0; timeout *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		_, err = c.Sign(ctx, bus.SignRequest{})
		cancel()
	}
	wantKind(t, err, bus.KindUnavailable, errAway.Error())
}

func TestAnUnableCoordinatorLeavesTheVotesToAnother(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	stored := make(chan bus.Identity, manyRequests)
	consume := func(c *bus.Conn) {
		run(t, func(ctx context.Context) error {
			return c.Votes(ctx, 1, func(context.Context, []bus.Message) error {
				stored <- c.Identity()
				return nil
			})
		})
	}
	rebuilder := h.Connect(t, alpha)
	vote := func() bus.Identity {
		testkit.Check(t, rebuilder.Raw().Publish("vote.alpha", []byte("{}")))
		return receive(t, stored)
	}
	sick := h.Connect(t, one)
	setAbility(t, sick, errAway)
	consume(sick)
	consume(h.Connect(t, two))
	for range 8 {
		if by := vote(); by != two {
			t.Fatalf("%s took a vote", by)
		}
	}
	setAbility(t, sick, nil)
	testkit.Eventually(t, "a vote for the recovered one", func() bool { return vote() == one })
}
