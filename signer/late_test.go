package signer_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestNothingIsSignedOnADecisionThatWasLoggedAfterItsPolicyEnded(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	r, entries := b.release, b.Log.Entries
	b.Log = &evidencetest.Log{Key: b.Log.Key}
	b.Log.Add(t, entries[r.OpeningIndex])
	b.next(t, nil)
	r.DecisionProof = b.Log.Prove(t, b.Log.Add(t, entries[r.DecisionProof.Index]))
	e := b.signer.Sign(t.Context(), b.signRequest(t)).Error
	if e == nil || e.Kind != bus.KindDenied || !strings.Contains(e.Message, "after its policy 1 had ended") || b.device.asked.Load() > 0 {
		t.Errorf("got %v, want a refusal", e)
	}
}
