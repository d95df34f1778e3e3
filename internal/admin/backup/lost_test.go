package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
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

func TestASecondRestoreOfABackupStillCountsTheEntriesOfTheFirstLog(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Approvals: true})
	file := put(t, filepath.Join(t.TempDir(), "image.iso.evidence.json"), testkit.Must(w.NewApprovedFile().Sign(t).Bundle(t).Encode()))
	next := &policy.Version{Policy: w.Policy}
	testkit.Check(t, beginLog(&next.Policy, evidencetest.Ed25519("next log").Public()))
	o := RestoreOptions{Evidence: []string{file}, Warn: t.Logf}

	ofFirstLog := testkit.Must(o.findLost(t.Context(), setup.Existing{}, database{}, []*policy.Version{w.Version, next}))
	if ofFirstLog.SeenBy != file {
		t.Errorf("a database of the first log is not compared with its checkpoint: %+v", ofFirstLog)
	}
	ofNextLog := testkit.Must(o.findLost(t.Context(), setup.Existing{}, database{}, []*policy.Version{next}))
	if ofNextLog.Size != 0 {
		t.Errorf("a database of the next log is compared with a checkpoint of the first: %+v", ofNextLog)
	}
}

func TestOnlyTheNewestLostIndexMustBePublishedAgain(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexPacman})
	dir := t.TempDir()
	old := put(t, filepath.Join(dir, "old.evidence.json"), testkit.Must(w.NewIndex().Sign(t).Bundle(t).Encode()))
	later := w.NewIndex()
	later.Decision.Decided++
	newest := put(t, filepath.Join(dir, "new.evidence.json"), testkit.Must(later.Sign(t).Bundle(t).Encode()))
	o := RestoreOptions{Evidence: []string{dir}, Warn: t.Logf}

	lost := testkit.Must(o.findLost(t.Context(), setup.Existing{}, database{}, []*policy.Version{w.Version}))
	if !slices.Equal(lost.Evidence, []string{newest}) {
		t.Errorf("the restore reports %q, want only the newest index", lost.Evidence)
	}
	if !slices.Equal(lost.replaced, []string{old}) {
		t.Errorf("the restore also reads the names in %q, want the replaced index", lost.replaced)
	}
}
