package signer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestNothingIsSignedOnADecisionThatWasLoggedAfterItsPolicyEnded(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	r, entries := b.release, b.Log.Entries
	b.Log = &evidencetest.Log{Key: b.Log.Key}
	b.Log.Add(t, entries[r.OpeningIndex])
	b.publishNextPolicy(t, nil)
	r.DecisionProof = b.Log.Prove(t, b.Log.Add(t, entries[r.DecisionProof.Index]))
	wantDenied(t, b.signer.Sign(t.Context(), b.signRequest(t)), "after its policy 1 had ended")
	if n := b.device.signCalls.Load(); n != 0 {
		t.Errorf("the HSM was asked %d times, want 0", n)
	}
}
