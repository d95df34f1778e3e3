package ledger

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// Reader serves a log. The ledger does not trust it, and verifies whatever it returns.
type Reader interface {
	// Read returns the newest published checkpoint, or nil if there is none. It also returns
	// any number of the entries that the checkpoint covers, beginning at the index from. If
	// there is no such entry yet, Read waits for one, at most for the given time.
	Read(ctx context.Context, from int64, wait time.Duration) (checkpoint []byte, entries []translog.Entry, err error)
	// Policies returns the signed policies of the log, in any order. The ledger needs the
	// policies before the pinned policy to verify old entries.
	Policies(ctx context.Context) ([]*attest.Envelope, error)
}

// Bus is the part of the message bus that [OverBus] uses.
type Bus interface {
	ReadLog(ctx context.Context, q bus.LogRequest) (bus.LogReply, error)
	Policies(ctx context.Context, q bus.PolicyRequest) (bus.PolicyReply, error)
}

// OverBus returns a [Reader] that reads the log from the coordinators through b.
func OverBus(b Bus) Reader { return overBus{b} }

type overBus struct{ Bus }

// Read implements [Reader].
func (o overBus) Read(ctx context.Context, from int64, wait time.Duration) ([]byte, []translog.Entry, error) {
	seconds := min(int((wait+time.Second-1)/time.Second), bus.MaxLogWait)
	r, err := o.ReadLog(ctx, bus.LogRequest{From: from, WaitSeconds: seconds})
	if len(r.Checkpoint) == 0 { // the bus sends a missing checkpoint as an empty string
		r.Checkpoint = nil
	}
	return r.Checkpoint, r.Entries, err
}

// Policies implements [Reader].
func (o overBus) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	r, err := o.Bus.Policies(ctx, bus.PolicyRequest{})
	return r.Policies, err
}
