package installcheck_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const invalidEvidence = "invalid"

func (f *fixture) storedEvidencePath() string {
	return filepath.Join(f.machine.State, name, "evidence", f.pending.SHA256.String()+".json")
}

func (f *fixture) receiptsPath() string {
	return filepath.Join(f.machine.State, name, "receipts", f.index.ID)
}

// newFixtureWithFalseReceipt returns a machine that has a receipt for invalid evidence. A refresh replaces that
// evidence exactly if it verifies the evidence again.
func newFixtureWithFalseReceipt(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	valid := attest.SHA256(testkit.Must(os.ReadFile(f.storedEvidencePath())))
	invalid := attest.SHA256([]byte(invalidEvidence))
	receipts := bytes.ReplaceAll(testkit.Must(os.ReadFile(f.receiptsPath())), []byte(valid.String()), []byte(invalid.String()))
	testkit.Check(t, os.WriteFile(f.receiptsPath(), receipts, 0o600))
	testkit.Check(t, os.WriteFile(f.storedEvidencePath(), []byte(invalidEvidence), 0o600))
	return f
}

func TestARefreshReliesOnAReceiptButAnInstallationDoesNot(t *testing.T) {
	t.Parallel()
	f := newFixtureWithFalseReceipt(t)
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	f.fetchErr = errors.New("no route")
	f.wantRefused("has not stored its evidence")
}

func TestARefreshVerifiesEvidenceAgainAfterAChange(t *testing.T) {
	t.Parallel()
	for changed, change := range map[string]func(*fixture){
		"evidence": func(f *fixture) { testkit.Check(f.t, os.Truncate(f.storedEvidencePath(), 1)) },
		"receipts": func(f *fixture) { testkit.Check(f.t, os.Truncate(f.receiptsPath(), 1)) },
		"policy":   func(f *fixture) { f.serveTrust(f.Envelope, f.successor(2)) },
		"program":  func(f *fixture) { f.machine.Program = testkit.Must(os.Executable()) },
		"settings": func(f *fixture) {
			f.settings.Operators = 2
			testkit.Check(f.t, f.enable(f.Envelope))
		},
	} {
		t.Run(changed, func(t *testing.T) {
			t.Parallel()
			f := newFixtureWithFalseReceipt(t)
			change(f)
			testkit.Check(t, f.machine.Refresh(t.Context())...)
			f.fetchErr = errors.New("no route")
			f.wantRebuilt()
		})
	}
}

func TestARefreshSucceedsIfItCannotStoreReceipts(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	testkit.Check(t, os.Remove(f.receiptsPath()), os.Mkdir(f.receiptsPath(), 0o755))
	testkit.Check(t, f.machine.Refresh(t.Context())...)
}
