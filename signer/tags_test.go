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
