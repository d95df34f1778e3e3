//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// newVendorWith returns a vendor who has released some versions, and has published none.
func newVendorWith(t *testing.T, versions ...string) *mixedVendor {
	t.Helper()
	v := newMixedVendor(t, attest.IndexAll)
	for _, version := range versions {
		v.release(version)
	}
	return v
}

// output is [mixedVendor.shell] for a caller that needs the output.
func (v *mixedVendor) output(status int, line string, texts ...string) string {
	v.t.Helper()
	printed := v.Run(v.t, status, "sh", "-c", line)
	v.t.Logf("$ %s\n%s", line, printed)
	harness.Expect(v.t, printed, texts...)
	return printed
}

// wantWithdrawn checks of which versions any package is withdrawn, and that all their packages are.
func (v *mixedVendor) wantWithdrawn(versions ...string) {
	v.t.Helper()
	var want, got []string
	for _, version := range versions {
		want = append(want, testkit.Must(filepath.Glob(v.in(version+"/hello*")))...)
	}
	for _, file := range testkit.Must(filepath.Glob(v.in("[0-9]*/hello*"))) {
		found, err := query.Target{Digest: attest.SHA256(testkit.Must(os.ReadFile(file)))}.Withdrawable(v.t.Context(), v.PublisherConn)
		testkit.Check(v.t, err)
		if len(found.Withdrawals) > 0 {
			got = append(got, file)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		v.t.Errorf("withdrawn files (-want +got):\n%s", diff)
	}
}

func TestE2EARollbackToADebTakesDnfToTheSameRelease(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, "reprosign publish www --keep all 1.0/* 1.1/* && reprosign publish www 1.2/*")
	v.shell(failure.OK, "cp 1.0/hello_1.0_amd64.deb . && reprosign rollback hello_1.0_amd64.deb --dir www"+bothAdmins,
		"hello 1.1-1 is skipped because you have passed the file of an older version")
	v.wantHello("1.0")
	v.wantFromDnf("1.0")

	v.shell(failure.OK, "reprosign rollback 1.0/hello_1.0_amd64.deb 1.0/hello-1.0-1.x86_64.rpm --dir www"+bothAdmins, "nothing to roll back")
	v.wantWithdrawn("1.2")
}

func TestE2ETheOtherAdminsGetThePermissionsOfBothIndexesAtOnce(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1")
	v.shell(failure.OK, "reprosign publish www 1.0/* && reprosign publish www 1.1/*")
	begun := v.output(failure.Timeout, "reprosign rollback hello --key alice.pem")
	for _, file := range []string{"rollback-hello.json", "rollback-hello-rpm.json"} {
		v.shell(failure.OK, strings.Replace(v.hintedCommand(begun, "send them "+file), "KEY", "bob.pem", 1))
	}
	v.shell(failure.OK, v.hintedCommand(begun, "when they have signed"))
	v.wantHello("1.0")
}

func TestE2EARollbackInAnOutdatedDirectoryDoesNotWithdrawTheFix(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1", "1.1.1")
	v.shell(failure.OK, "reprosign publish www --keep all 1.0/* 1.1/*")
	v.withoutUpload("reprosign publish private 1.1.1/*")

	refused := v.output(failure.Refused, "reprosign rollback hello --dir www"+bothAdmins, "does not have the last signed index")
	v.wantWithdrawn()

	v.shell(failure.OK, v.hintedCommand(refused, "get the current repository")+" private")
	v.shell(failure.OK, v.hintedCommand(refused, "the version that www offers"))
	v.wantHello("1.0 1.1.1")
	v.wantWithdrawn("1.1")
}

func TestE2EAfterATheftOfTheRPMKeyARollbackIsRefusedBeforeAnyWithdrawal(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1")
	v.shell(failure.OK, "reprosign publish www --keep all 1.0/* 1.1/*")
	revocation := bus.Revocation{Certificate: v.Certificate.Binary(), Signature: evidencetest.Revoke(t, v.Certificate, v.Device.Private)}
	testkit.Check(t, v.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: v.Signer.Name()}).LogRevocation(t.Context(), revocation))

	// The rpm selects the release for apt even when its own index is left out.
	refused := v.output(failure.Refused, "reprosign rollback 1.0/hello-1.0-1.x86_64.rpm --dir www"+bothAdmins, "is revoked")
	v.wantWithdrawn()
	v.wantHello("1.0 1.1")

	v.shell(failure.OK, v.hintedCommand(refused, "to roll back only index apt"), "www now offers hello 1.0\n", "index rpm of suite stable still lists the bad version")
	v.wantWithdrawn("1.1")
}

func TestE2EARollbackToAReleaseOfAStolenPublisherKeyIsRefusedBeforeAnyWithdrawal(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1")
	v.shell(failure.OK, "reprosign publish www --keep all 1.[01]/*.deb")
	v.declarePublisherStolen(0)

	refused := v.output(failure.Refused, "reprosign rollback hello --dir www --reason 'loses data'"+bothAdmins,
		"hello-data_1.0_all.deb depended on a key that is declared stolen", "submit --again", "--reason 'loses data'`")
	v.wantWithdrawn()

	v.Publisher = evidencetest.Ed25519Key(t, "next", v.Publisher.Name())
	again := harness.PackageRelease{Source: "hello", Version: "1.0", Files: testkit.Must(filepath.Glob(v.in("1.0/*.deb")))}
	v.AwaitState(t, v.RebuildPackages(t, again), bus.StateSigned)
	v.shell(failure.OK, v.hintedCommand(refused, "then run"), "www now offers hello 1.0")
}

func TestE2EAnIndexFollowsARollbackToAReleaseThatItHasNeverListed(t *testing.T) {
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

func TestE2EARollbackDoesNotWithdrawTheFixOfAnInterruptedRun(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1", "1.1.1")
	v.shell(failure.OK, "reprosign publish www --keep all 1.0/*.deb 1.1/*.deb")
	v.IndexDevice.Fail(key.ErrLocked)
	v.KillAt(t, "device is locked", "publish", "www", "1.1.1/hello_1.1.1_amd64.deb", "1.1.1/hello-data_1.1.1_all.deb")
	v.IndexDevice.Recover()

	refused := v.output(failure.Usage, "reprosign rollback hello --dir www"+bothAdmins, "an interrupted run was about to publish 1.1.1")
	v.wantWithdrawn()

	v.shell(failure.OK, v.hintedCommand(refused, "if 1.1 is the bad version"))
	v.wantWithdrawn("1.1")
	v.shell(failure.OK, `test "$(sed -n 's/^Version: //p' www/dists/stable/main/binary-amd64/Packages | sort -u | xargs)" = '1.0 1.1.1'`)
}

func TestE2EARollbackIsRefusedIfTheIndexWouldDifferFromItsPlan(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, "reprosign publish www --keep all 1.[012]/*.deb")
	v.shell(failure.Denied, "reprosign rollback hello=1.1 --dir www") // The server's record is complete now.
	v.shell(failure.OK, "psql -q "+words.Shell(v.DSN)+` -c "DELETE FROM reprosign.index_spans WHERE version = '1.2'"`)

	const rollback = "reprosign rollback hello=1.1 --dir www" + bothAdmins
	refused := v.output(failure.Failed, rollback, "the next index would offer 1.2 instead of 1.0")
	v.wantWithdrawn()

	v.shell(failure.OK, v.hintedCommand(refused, "a new index corrects it"))
	v.shell(failure.OK, rollback, "offers hello 1.2")
	v.wantWithdrawn("1.1")
}
