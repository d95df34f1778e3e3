//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestLongAnIndexFollowsARollbackToAReleaseThatItHasNeverListed(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, "reprosign publish www 1.0/* && reprosign publish www 1.1/*.deb && reprosign publish www 1.2/*")

	// In this test, no rebuilder delivers files.
	lacking := v.output(failure.Failed, "reprosign rollback hello --dir www --timeout 2s"+bothAdmins, "found no copy of hello", "to roll back only index apt")
	v.wantWithdrawn()

	v.shell(failure.OK, "cp 1.1/*.rpm . && "+v.hintedCommand(lacking, "copy it into"), "hello 1.1-1 is chosen because the other index gets that release")
	v.wantHello("1.1")
	v.wantFromDnf("1.1")
}
