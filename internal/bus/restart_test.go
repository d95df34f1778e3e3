package bus_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
)

// startRestartable starts a server without streams. restart starts it again, on the same
// address and files.
func startRestartable(t *testing.T) (h *testBus, restart func()) {
	t.Helper()
	h = newTestBus(t)
	options := natsserver.Options{Dir: t.TempDir(), Listen: postgrestest.Address(t)}
	start := func() {
		var err error
		if h.NATS, err = natsserver.Start(t.Context(), h.conf, options); err != nil {
			t.Fatal(err)
		}
	}
	start()
	t.Cleanup(func() { h.NATS.Shutdown() })
	h.URL = h.NATS.ClientURL()
	return h, func() {
		h.NATS.Shutdown()
		start()
	}
}

func TestUnacknowledgedVotesSurviveARestartOfTheServer(t *testing.T) {
	t.Parallel()
	h, restart := startRestartable(t)
	c, r := h.Connect(t, one), h.Connect(t, alpha)
	if err := c.EnsureStreams(timeoutContext(t), bus.StreamOptions{Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	if err := c.EnsureRebuilder(timeoutContext(t), "alpha"); err != nil {
		t.Fatal(err)
	}
	const votes = 40
	b := newVoteCollector(votes)
	done := b.complete
	run(t, func(ctx context.Context) error { return c.Votes(ctx, 5, b.collect) })
	for i := range votes {
		if i == votes/2 {
			restart()
		}
		v := encoded(t, bus.Vote{Envelope: envelope(t, fmt.Sprint(i))})
		if _, err := retryUnavailable(t, func() (struct{}, error) { return struct{}{}, r.PublishVote(timeoutContext(t), "alpha", v) }); err != nil {
			t.Fatal(err)
		}
	}
	receive(t, done)
}

func TestEventsArePublishedAfterARestartOfTheServer(t *testing.T) {
	t.Parallel()
	h, restart := startRestartable(t)
	c := h.Connect(t, one)
	if err := c.EnsureStreams(timeoutContext(t), bus.StreamOptions{Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	restart()
	event := bus.Event{Release: digestOf("r"), Suite: "stable", State: "signed", At: 1_700_000_000}
	if _, err := retryUnavailable(t, func() (struct{}, error) { return struct{}{}, c.PublishEvent(timeoutContext(t), event) }); err != nil {
		t.Error(err)
	}
}

// Operators have an alarm for subjects that the server refuses.
func TestAnAnswerToARequestFromBeforeARestartCausesNoRefusal(t *testing.T) {
	t.Parallel()
	h, restart := startRestartable(t)
	var log bytes.Buffer
	config := h.ConnConfig(one)
	config.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	c, err := bus.Connect(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	asked := make(chan struct{}, 1)
	stop := run(t, func(ctx context.Context) error {
		return c.ServeAPI(ctx, &fakeAPI{status: func(ctx context.Context, _ bus.StatusRequest) bus.StatusReply {
			asked <- struct{}{}
			<-ctx.Done()
			return bus.StatusReply{}
		}})
	})
	p, ended := h.Connect(t, press), make(chan error, 1)
	if _, err := retryUnavailable(t, func() (bus.WithdrawReply, error) { return p.Withdraw(timeoutContext(t), bus.WithdrawRequest{}) }); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, err := p.Status(t.Context(), bus.StatusRequest{Release: digestOf("x")})
		ended <- err
	}()
	receive(t, asked)
	connected := c.Raw().StatusChanged(nats.CONNECTED)
	restart()
	wantKind(t, receive(t, ended), bus.KindUnavailable)
	receive(t, connected)
	stop()    // the handler returns
	c.Close() // and whatever the server says about its answer is logged
	if strings.Contains(log.String(), "refused") {
		t.Errorf("the coordinator logs: %s", &log)
	}
}
