package signer_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Agents and coordinators refuse such a name first, but the signer must not rely on them.
func TestSignerRefusesAFileNameThatATagRuleReservesForOtherKeys(t *testing.T) {
	b := newBench(t, evidencetest.FromGit(evidencetest.TagRule(evidencetest.Source+"-0*", "ann")))
	result := b.decide(t, b.decideCase())
	if result.Decision != nil || result.Error == nil {
		t.Fatal("decided, want a refusal")
	}
	if result.Error.Kind != bus.KindDenied || !strings.Contains(result.Error.Message, "reserved by tag rule") {
		t.Errorf("got %s: %s", result.Error.Kind, result.Error.Message)
	}
}

// A decision in the log is not enough: whoever has stolen the statement key can make one.
func TestADecisionAboutAReservedFileNameGetsNoSignature(t *testing.T) {
	b := newBench(t, evidencetest.FromGit(evidencetest.TagRule(evidencetest.Source+"-0*", "ann")))
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if reply.Error == nil || reply.Signatures != nil {
		t.Fatal("signed, want a refusal")
	}
	if reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, "reserved by tag rule") {
		t.Errorf("got %s: %s", reply.Error.Kind, reply.Error.Message)
	}
	if n := b.device.signCalls.Load(); n != 0 {
		t.Errorf("the device was asked %d times before the refusal", n)
	}
}
