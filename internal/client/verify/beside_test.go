package verify_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheReleaseThatAddedADerivedValueIsFoundBesideTheEarlierOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, derived := range []bool{false, true} {
		r := evidencetest.New(t, evidencetest.Options{Derived: derived}).Release(t, 1)
		want := filepath.Join(dir, r.ID.String()+".evidence.json")
		data, err := r.Bundle(t).Encode()
		if err == nil {
			err = os.WriteFile(want, data, 0o644)
		}
		testkit.Check(t, err)
		if got, err := verify.EvidenceBeside(filepath.Join(dir, r.Artifacts[0].Name), ""); err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}
