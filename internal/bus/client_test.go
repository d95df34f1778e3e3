package bus_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestAQuestionIsRepeatedUntilTheDeadlineWithTheReason(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	var answers atomic.Pointer[[]bus.Kind]
	serveAPI(t, h, one, &fakeAPI{status: func(context.Context, bus.StatusRequest) bus.StatusReply {
		left := *answers.Load()
		answers.Store(new(left[1:]))
		return bus.StatusReply{Error: bus.Errorf(left[0], "it is %s", left[0])}
	}})
	config := h.ConnConfig(press)
	var told []string
	config.Waiting = func(reason string) { told = append(told, reason) }
	c, err := bus.Connect(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	ask := func(deadline time.Time) error {
		answers.Store(&[]bus.Kind{bus.KindUnavailable, bus.KindNotReady, bus.KindDenied})
		c.RepeatUntil(deadline)
		_, err := c.Status(timeoutContext(t), bus.StatusRequest{Release: digestOf("x")})
		return err
	}
	wantKind(t, ask(time.Now()), bus.KindUnavailable)
	err = ask(time.Now().Add(waitTimeout))
	wantKind(t, err, bus.KindDenied)
	if len(told) != 2 || !bus.Answered(err) {
		t.Errorf("told %q, answered %v", told, bus.Answered(err))
	}
	if _, err := c.Submit(timeoutContext(t), "somebody-else", bus.SubmitRequest{}); bus.KindOf(err) != bus.KindDenied || bus.Answered(err) {
		t.Errorf("a subject that NATS refuses: %v, answered %v", err, bus.Answered(err))
	}
}

func TestAQuestionEndsWhenItsConnectionIsLost(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	asked := make(chan struct{}, 1)
	serveAPI(t, h, one, &fakeAPI{status: func(ctx context.Context, _ bus.StatusRequest) bus.StatusReply {
		asked <- struct{}{}
		<-ctx.Done()
		return bus.StatusReply{}
	}})
	c, ended := h.Connect(t, press), make(chan error, 1)
	go func() {
		_, err := c.Status(t.Context(), bus.StatusRequest{Release: digestOf("x")})
		ended <- err
	}()
	receive(t, asked)
	h.NATS.Shutdown()
	err := receive(t, ended)
	wantKind(t, err, bus.KindUnavailable, "connection to NATS was lost")
	if errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it waited for its time-out: %v", err)
	}
}
