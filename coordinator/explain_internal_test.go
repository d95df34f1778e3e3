package coordinator

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

// oneConflict is a store that has only a release in conflict.
type oneConflict struct {
	Store

	request *attest.Envelope
}

func (s oneConflict) Release(context.Context, attest.Digest) (*Release, error) {
	return &Release{State: bus.StateConflict, Body: s.request}, nil
}

func TestAnotherPublisherGetsNoRebuiltFiles(t *testing.T) {
	t.Parallel()
	c := api{&Coordinator{store: oneConflict{request: evidencetest.New(t, evidencetest.Options{}).Release(t, 1).Request}}}
	if _, err := c.RebuiltFiles(t.Context(), "stranger", attest.Digest{1}); err == nil || err.Kind != bus.KindDenied {
		t.Errorf("the list: got %v, want a denial", err)
	}
	if _, err := c.DownloadRebuilt(t.Context(), "stranger", attest.Digest{1}, bus.PieceOf{}); err == nil || err.Kind != bus.KindDenied {
		t.Errorf("a piece: got %v, want a denial", err)
	}
}
