package cmd_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
)

// later returns the next policy with a member that only a later program knows.
func (h *house) later(t *testing.T) *attest.Envelope {
	t.Helper()
	p := h.Policy
	p.Serial, p.Previous = p.Serial+1, h.Envelope.Digest()
	return h.SealLater(t, p, evidencetest.LaterFormat())
}

// storeLater stores and logs a policy as a coordinator does that can read it.
func (h *house) storeLater(t *testing.T, e *attest.Envelope) {
	t.Helper()
	record, err := attest.NewRecord(h.Coordinator.Name(), attest.RecordPolicy, e)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := record.Seal(h.Coordinator)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := translog.Leaf(sealed, h.Coordinator.VerifierKey)
	if err != nil {
		t.Fatal(err)
	}
	logged := coordinator.Entry{Leaf: leaf, Bodies: map[attest.Digest][]byte{}}
	for digest, body := range map[attest.Digest]*attest.Envelope{translog.BodyDigest(sealed): sealed, e.Digest(): e} {
		if logged.Bodies[digest], err = body.Encode(); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.writer.AddPolicy(t.Context(), 2, e.Digest(), e, logged); err != nil {
		t.Fatal(err)
	}
}
