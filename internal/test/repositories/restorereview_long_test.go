//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestLongARestoreCompletesADeadJobAndADeadRollbackByItself(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1", "1.2~rc1", "1.2", "1.3")
	v.withoutUpload("reprosign publish private 1.1/* 1.2~rc1/*")
	// No rebuilder process runs here, so the job takes the files from the dead job's directory.
	v.shell(failure.OK, restoringJob("1.2")+" private", "adds hello 1.1 (amd64)", "adds hello 1.1-1 (x86_64)")
	v.wantHello("1.0 1.1 1.2~rc1 1.2")

	// The rollback withdraws 1.2, and passes over the two versions below it.
	v.withoutUpload("reprosign rollback 1.0/hello_1.0_amd64.deb --dir private" + bothAdmins)
	v.shell(failure.OK, restoringJob("1.3"), "lacks hello 1.1 (amd64)")
	v.wantHello("1.0 1.3")
}

func TestLongOnlyAnAdminsWithdrawalTakesTheNewestVersionOutOfARestore(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1")
	v.shell(failure.OK, "reprosign publish www 1.1/*")
	v.shell(failure.OK, "reprosign withdraw 1.1/hello_1.1_amd64.deb --as publisher --reason bad --yes")
	const job = "reprosign publish www --restore"
	out := v.refusedJob(job, "would lose hello 1.1 (amd64)", "publisher publisher has withdrawn")
	v.shell(failure.OK, v.hintedCommand(out, "an admin runs")+bothAdmins)
	v.shell(failure.OK, job)
	v.wantHello("1.0")
}
