package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreFindsTheDecisionInTheEvidenceOfAnApprovedFile(t *testing.T) {
	t.Parallel()
	x := evidencetest.New(t, evidencetest.Options{Approvals: true}).NewApprovedFile().Sign(t)
	file := filepath.Join(t.TempDir(), "image.iso.evidence.json")
	if err := os.WriteFile(file, testkit.Must(x.Bundle(t).Encode()), 0o600); err != nil {
		t.Fatal(err)
	}
	if decision, _, err := readDecision(file); err != nil || decision.Envelope.Digest() != x.SealedDecision.Digest() {
		t.Errorf("the decision is not found: %v", err)
	}
}
