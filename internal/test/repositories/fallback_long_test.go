//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestLongARollbackAsksTheAdminsToPermitAFallbackBelowARemovedVersion(t *testing.T) {
	t.Parallel()
	for name, architectures := range map[string][]string{"of x86_64": {"x86_64"}, "of both architectures": {"i686", "x86_64"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newMixedVendor(t, attest.IndexAll)
			v.releaseFor("4.0", "i686")
			v.releaseFor("5.0", "x86_64")
			v.releaseFor("6.0", architectures...)
			v.shell(failure.OK, "reprosign publish www 4.0/* 5.0/* --keep all && reprosign publish www 6.0/* && reprosign publish www --remove hello-5.0-1.x86_64.rpm")
			v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins,
				"to go back to hello-4.0-1.i686.rpm", "these machines can install hello-4.0-1.i686.rpm")
			v.wantFromDnf("4.0")
		})
	}
}

func TestLongTheFirstReleaseForX8664CanBeRolledBackBesideABuildForI686(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseFor("5.0", "i686")
	v.releaseFor("6.0", "x86_64")
	v.shell(failure.OK, "reprosign publish www 5.0/* && reprosign publish www 6.0/*")
	v.shell(failure.OK, "reprosign rollback hello --dir www --key alice.pem", "these machines can install hello-5.0-1.i686.rpm")
	v.wantFromDnf("5.0")
}
