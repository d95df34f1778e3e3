//go:build long

package guides_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongAFileWhoseDecisionIsLostIsShownAsWithdrawnUntilALiftFreesItWithItsDerivedValue(t *testing.T) {
	t.Parallel()
	for name, hasNames := range map[string]bool{"with the release's evidence": true, "with only the notices": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			liftFileAfterRestore(t, hasNames)
		})
	}
}

func liftFileAfterRestore(t *testing.T, hasNames bool) {
	t.Helper()
	evidence := "--evidence apt"
	if hasNames {
		evidence += " --evidence evidence"
	}
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir)
	run(`reprosign backup nightly.age -R identity.pub --dir $D
release 1.1
release 1.2
reprosign withdraw packages/*_1.1_all.deb --reason backdoor --as admin --by example --key $KEY
publish 1.2`)
	notices := func() evidencelayout.Notices {
		return testkit.Must(evidencelayout.ParseNotices([]byte(run("cat apt/reprosign/stable/notices.json"))))
	}
	withdrawal := notices().Withdrawals[0].Statement.Digest()
	m.Interrupt(t)
	m.Run(t, "D="+restoreDir+`
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D `+evidence)
	m.Start(t, "reprosign run "+restoreDir)
	const why = "withdrawn by admin example: backdoor (before a restore)"
	awaitPrinted(t, run, "reprosign status packages/*_1.1_all.deb", why)
	harness.Expect(t, run("reprosign explain packages/*_1.1_all.deb 2>&1 || true"), "this file is withdrawn", why)

	run(`refused request 1.1 "" --wait --timeout 2m
(request 1.1 "" --again || true) | head -n 1 >blocked`)
	harness.Expect(t, run(`refused reprosign wait "$(cat blocked)" --timeout 2m`), "reprosign withdraw lift")
	if hasNames {
		// This file is no admin's key, so the command only shows what the lift would do.
		harness.Expect(t, run(`refused reprosign withdraw lift "$(cat blocked)" --reason false --key identity.pub`), "this frees: reprosign-sample_1.1_all.deb")
	}
	run(`reprosign withdraw lift packages/*_1.1_all.deb --reason false --key $KEY
request 1.1 "" --again --wait --timeout 2m
reprosign log verify http://127.0.0.1:8080 --trust $D/policy.json
reprosign publish apt || true`)
	harness.Expect(t, run("curl -fsS http://127.0.0.1:8080/log"), "logged what a restore has lost", "The admins lifted")
	approvals := notices().Approvals
	if len(approvals) != 1 {
		t.Fatalf("the repository serves %d approvals, want the lift", len(approvals))
	}
	if lift := testkit.Must(attest.ParseApproval(approvals[0].Payload)); !slices.Contains(lift.Digests, withdrawal) {
		t.Error("the served lift does not name the withdrawal that clients have learned")
	}
}

func TestLongARestoreWithoutEvidenceLosesNoWithdrawalAndNoLiftOfTheRepository(t *testing.T) {
	t.Parallel()
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir)
	run(`release 1.1
release 1.2
release 1.3
reprosign backup nightly.age -R identity.pub --dir $D
reprosign withdraw packages/*_1.1_all.deb --reason backdoor --as admin --by example --key $KEY
reprosign withdraw packages/*_1.2_all.deb --reason mistake --as admin --by example --key $KEY
reprosign withdraw lift packages/*_1.2_all.deb --reason harmless --key $KEY
publish 1.3`)
	m.Interrupt(t)
	m.Run(t, "D="+restoreDir+`
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D`)
	m.Start(t, "reprosign run "+restoreDir)
	awaitPrinted(t, run, "reprosign status packages/*_1.3_all.deb", "signed")

	run("reprosign publish apt")
	harness.Expect(t, run("refused publish 1.1"), "it was withdrawn by example")
	harness.Expect(t, run("reprosign status packages/*_1.1_all.deb 2>&1 || true"), "backdoor")
	notices := testkit.Must(evidencelayout.ParseNotices([]byte(run("cat apt/reprosign/stable/notices.json"))))
	if len(notices.Withdrawals) != 1 {
		t.Errorf("the repository serves %d withdrawals, want the one that is not lifted", len(notices.Withdrawals))
	}
	if len(notices.Approvals) != 1 {
		t.Errorf("the repository serves %d approvals, want the lift", len(notices.Approvals))
	}
}
