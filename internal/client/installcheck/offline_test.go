package installcheck_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestStoredEvidenceServesWhileTheRepositoryFails(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*fixture){
		"no route":                       func(f *fixture) { f.fetchErr = errors.New("no route") },
		"the trust file is missing":      func(f *fixture) { clear(f.served) },
		"list of withdrawals is invalid": func(f *fixture) { f.served[evidencelayout.NoticesPath(suite)] = []byte("<html>") },
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, nil)
			testkit.Check(t, f.enable(f.Envelope))
			spoil(f)
			f.wantRebuilt()
			wantText(t, fmt.Sprint(f.warnings), "may not know the newest withdrawals", reason)
		})
	}
}

func TestAWithdrawalHoldsOfflineAlthoughTheEvidenceIsStored(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: f.Admins[0].Name(), File: f.pending.SHA256, Reason: "back door", At: evidencetest.Opened}
	f.serveNotices(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: testkit.Must(w.Seal(f.Admins[0]))}}})
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	f.fetchErr = errors.New("no route")
	f.wantRefused("withdrawn")
}

func TestDamagedStoredEvidenceIsDownloadedAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	testkit.Check(t, os.Truncate(filepath.Join(f.machine.State, name, "evidence", f.pending.SHA256.String()+".json"), 10))
	f.fetchErr = errors.New("no route")
	wantText(t, f.wantRefused("has not stored its evidence"), "reprosign-verify refresh")
	f.fetchErr = nil
	f.wantRebuilt()
}

func TestRefreshDeletesEvidenceThatNoIndexNeeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.publishNext()
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if stored := testkit.Must(os.ReadDir(filepath.Join(f.machine.State, name, "evidence"))); len(stored) != 2 {
		t.Errorf("the machine has %v, want the evidence of one index and one package", stored)
	}
}

func TestRefreshReportsUnavailableEvidenceOnlyIfThePackageNeedsIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexAll })
	f.failingPath = evidencelayout.EvidencePath(suite, f.pending.SHA256)
	testkit.Check(t, f.enable(f.Envelope))
	wantText(t, fmt.Sprint(f.machine.Refresh(t.Context())), "cannot be installed offline")

	f.serveApproval(evidencetest.Exempt(t, f.Admins, evidencetest.Issued, evidencetest.Opened+10, f.pending.SHA256))
	testkit.Check(t, f.machine.Refresh(t.Context())...)
}
