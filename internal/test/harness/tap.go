package harness

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Tap is a coordinator's bus into which a test may put votes that no
// connection of ours would send.
type Tap struct {
	*bus.Conn

	handle    chan func(context.Context, []bus.Message) error
	Signs     atomic.Pointer[bus.SignRequest] // the last one
	Omits     atomic.Pointer[attest.Digest]   // a statement that the signer leaves out
	OldSigner atomic.Bool                     // it refuses questions that came later
}

// Decide answers as a signer that leaves out a statement would.
func (b *Tap) Decide(ctx context.Context, q bus.DecideRequest) (bus.DecideReply, error) {
	if q.FileWithdrawals && b.OldSigner.Load() {
		return bus.DecideReply{}, bus.Errorf(bus.KindInvalid, "unknown member")
	}
	for i := range q.Cases {
		q.Cases[i].Votes = Without(q.Cases[i].Votes, b.Omits.Load())
	}
	return b.Conn.Decide(ctx, q)
}

// Without returns statements but one, if it is named.
func Without(statements []*attest.Envelope, one *attest.Digest) []*attest.Envelope {
	return slices.DeleteFunc(slices.Clone(statements), func(e *attest.Envelope) bool { return one != nil && e.Digest() == *one })
}

// Sign passes the request on and keeps it, for tests that repeat it.
func (b *Tap) Sign(ctx context.Context, q bus.SignRequest) (bus.SignReply, error) {
	b.Signs.Store(&q)
	return b.Conn.Sign(ctx, q)
}

// Votes passes the handler on, and keeps it for [Installation.Deliver].
func (b *Tap) Votes(ctx context.Context, batch int, handle func(context.Context, []bus.Message) error) error {
	b.handle <- handle
	return b.Conn.Votes(ctx, batch, handle)
}

// Deliver hands messages to the coordinator as one batch.
func (h *Installation) Deliver(t *testing.T, messages ...bus.Message) {
	t.Helper()
	handle := <-h.Tap.handle
	defer func() { h.Tap.handle <- handle }()
	if err := handle(t.Context(), messages); err != nil {
		t.Fatalf("delivering a batch: %v", err)
	}
}

// Message is a vote as the bus hands it over.
func Message(t *testing.T, rebuilder string, v bus.Vote) bus.Message {
	t.Helper()
	return RawMessage(rebuilder, Encoded(t, v).Data())
}

// RawMessage is any data on the subject of the votes of a rebuilder.
func RawMessage(rebuilder string, data []byte) bus.Message {
	return bus.Message{Subject: "vote." + rebuilder, Rebuilder: rebuilder, Data: data, Delivered: 1}
}
