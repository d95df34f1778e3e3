package harness

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Tap wraps a coordinator's bus connection. It lets a test inject votes that a real
// connection would not send, and intercept requests to the signer.
type Tap struct {
	*bus.Conn

	// handle holds the coordinator's vote handler. [Installation.Deliver] takes it out
	// while it uses it, and so waits until the coordinator has started.
	handle chan func(context.Context, []bus.Message) error
	Signs  atomic.Pointer[bus.SignRequest] // the last request passed to Sign
	Omits  atomic.Pointer[attest.Digest]   // a vote that Decide withholds from the signer
}

// Decide forwards q to the signer, after applying Omits.
func (b *Tap) Decide(ctx context.Context, q bus.DecideRequest) (bus.DecideReply, error) {
	for i := range q.Cases {
		q.Cases[i].Votes = Without(q.Cases[i].Votes, b.Omits.Load())
	}
	return b.Conn.Decide(ctx, q)
}

// Without returns a copy of statements that lacks the statement with the given digest. If
// the pointer is nil, it removes nothing.
func Without(statements []*attest.Envelope, one *attest.Digest) []*attest.Envelope {
	return slices.DeleteFunc(slices.Clone(statements), func(e *attest.Envelope) bool { return one != nil && e.Digest() == *one })
}

// Sign forwards q to the signer, and stores it in Signs for tests that replay it.
func (b *Tap) Sign(ctx context.Context, q bus.SignRequest) (bus.SignReply, error) {
	b.Signs.Store(&q)
	return b.Conn.Sign(ctx, q)
}

// Votes consumes votes with handle, which it also saves for [Installation.Deliver].
func (b *Tap) Votes(ctx context.Context, batch int, handle func(context.Context, []bus.Message) error) error {
	b.handle <- handle
	return b.Conn.Votes(ctx, batch, handle)
}

// Deliver passes messages directly to the coordinator's vote handler, as one batch.
func (h *Installation) Deliver(t *testing.T, messages ...bus.Message) {
	t.Helper()
	handle := <-h.Tap.handle
	defer func() { h.Tap.handle <- handle }()
	if err := handle(t.Context(), messages); err != nil {
		t.Fatalf("delivering a batch: %v", err)
	}
}

// Message returns v in the form in which the bus delivers it to a coordinator.
func Message(t *testing.T, rebuilder string, v bus.Vote) bus.Message {
	t.Helper()
	return RawMessage(rebuilder, Encoded(t, v).Data())
}

// RawMessage returns a message with arbitrary data on the vote subject of rebuilder.
func RawMessage(rebuilder string, data []byte) bus.Message {
	return bus.Message{Subject: "vote." + rebuilder, Rebuilder: rebuilder, Data: data, Delivered: 1}
}
