package ledger_test

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// unpublished answers as a coordinator does before its first checkpoint.
type unpublished struct{ ledger.Bus }

func (unpublished) ReadLog(context.Context, bus.LogRequest) (bus.LogReply, error) {
	return bus.LogReply{Checkpoint: []byte{}}, nil
}

func TestAnEmptyCheckpointOnTheBusIsNoneAndNotABadOne(t *testing.T) {
	if checkpoint, _, err := ledger.OverBus(unpublished{}).Read(t.Context(), 0, 0); checkpoint != nil || err != nil {
		t.Errorf("got %#v, %v, expected nil", checkpoint, err)
	}
}
