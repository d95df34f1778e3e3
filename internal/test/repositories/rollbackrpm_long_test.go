//go:build long

package repositories_test

import (
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// publishWithKeyring releases and publishes a version of hello with a program for x86_64, and a keyring
// package that never has an epoch. epoch is empty, or ends with a colon.
func (v *mixedVendor) publishWithKeyring(program, epoch, version string) {
	v.t.Helper()
	testkit.Check(v.t, os.Mkdir(v.in(version), 0o755))
	r := harness.PackageRelease{Source: "hello", Version: version + "-1"}
	for _, p := range []rpmtest.Package{
		{Name: program, Version: epoch + version, Architecture: "x86_64", Source: "hello"},
		{Name: "hello-keyring", Version: version, Source: "hello"},
	} {
		v.Write(v.t, version+"/"+p.FileName(), string(rpmtest.Pack(p)))
		r.Files = append(r.Files, v.in(version+"/"+p.FileName()))
	}
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), bus.StateSigned)
	v.shell(failure.OK, "reprosign publish www "+version+"/*")
}

func TestLongARollbackNamesTheVersionsOfRPMsWithTheirEpoch(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.publishWithKeyring("hello", "", "1.0")
	v.publishWithKeyring("hello", "2:", "1.1")
	v.publishWithKeyring("hello", "2:", "1.2")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins,
		"takes hello from 2:1.2-1 to 2:1.1-1 in", "www now offers hello 2:1.1-1\n", "machines that have installed 2:1.2-1 do not")

	printed := v.output(failure.OK, "reprosign rollback hello=2:1.2-1 --dir www"+bothAdmins, "offers hello 2:1.1-1\n")
	v.shell(failure.OK, v.hintedCommand(printed, "if 2:1.1-1 is bad too"), "takes hello from 2:1.1-1 to 1.0-1 in")
}

func TestLongARollbackAdvisesNobodyToDowngradeOnlyTheKeyringPackage(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"hello", "hello-server"} { // Their names sort before and after the keyring's.
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			v := newMixedVendor(t, attest.IndexAll)
			v.publishWithKeyring(program, "", "1.0")
			v.publishWithKeyring(program, "", "1.1")
			printed := v.output(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "users downgrade with", program+"=1.0-1")
			if n := strings.Count(printed, "distro-sync"); n != 1 {
				t.Errorf("there are %d commands for dnf, want 1", n)
			}
		})
	}
}
