//go:build e2e

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// rollBackRemote returns the command with which both admins roll back on the branch.
func rollBackRemote(arguments string) string {
	return "reprosign rollback " + arguments + ` --remote "$REMOTE"` + bothAdmins
}

func TestE2EARollbackOnABranchIsOneCommandThatCanBeRepeated(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0")+" --keep 1 && "+job("1.1"))
	v.shell(failure.Usage, rollBackRemote("hello --dir www"), "pass only one of them")

	v.shell(failure.OK, rollBackRemote("hello"), "now offers hello 1.0\n", "now offers hello 1.0-1\n",
		"users downgrade with `apt-get", "users downgrade with `dnf")
	v.wantServed("1.0")
	v.wantPackageFiles("hello_1.0_amd64.deb", "hello-1.0-1.x86_64.rpm")
	v.wantFromDnf("1.0")

	v.shell(failure.OK, rollBackRemote("hello"), "nothing to roll back", "hello=1.0 --remote")
	v.wantWithdrawn("1.1")
}

func TestE2EARollbackThatCannotWriteToTheHostWithdrawsNothing(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.[01]"))
	v.Write(t, "host.git/hooks/pre-receive", "#!/bin/sh\necho no right to push >&2\nexit 1\n")
	v.shell(failure.Failed, rollBackRemote("hello"), "no right to push")
	v.wantWithdrawn()
}

func TestE2EARollbackNeverWithdrawsTheFixOfADeadJob(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.1.1")
	v.shell(failure.OK, job("1.[01]"))
	v.failJob("InRelease", job("1.1.1"))

	refused := v.output(failure.Usage, rollBackRemote("hello"), "if 1.1.1 is the bad version")
	v.wantWithdrawn()
	v.shell(failure.OK, v.hintedCommand(refused, "if 1.1 is the bad version"), "hello (amd64): 1.1 -> 1.1.1")
	v.wantServed("1.0 1.1.1")

	v.shell(failure.Usage, rollBackRemote("hello"), "it may be the fix")
	v.wantWithdrawn("1.1")
}

func TestE2EARollbackThatDiedAfterItsSignaturesIsFinishedByTheSameCommand(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.[01]")+" && "+job("1.2"))
	v.failJob("InRelease", rollBackRemote("hello"))
	v.wantServed("1.0 1.1 1.2")

	v.shell(failure.OK, `reprosign rollback hello --remote "$REMOTE"`)
	v.wantServed("1.0 1.1")
	v.wantWithdrawn("1.2")
}

func TestE2EADeadJobsBadReleaseIsWithdrawnWithoutEverBeingServed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0")+" --keep 1")
	v.failJob("InRelease", job("1.1"))
	if strings.Contains(v.output(failure.OK, rollBackRemote("hello=1.1"), "offers hello 1.0, as before"), "carrying over") {
		t.Error("the rollback carries over the bad version")
	}
	v.wantServed("1.0")
	v.wantWithdrawn("1.1")
}

func TestE2EARollbackWithdrawsAReleaseThatNoIndexHasListed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0"))
	v.failJob(".", job("1.1"))

	v.shell(failure.OK, rollBackRemote("hello=1.1"), "index apt of suite stable lists no bad version", "this withdraws release")
	v.wantWithdrawn("1.1")
	v.wantPublishRefused(job("1.1"), "withdrawn")
	v.wantServed("1.0")
	v.shell(failure.OK, `reprosign rollback hello=1.1 --remote "$REMOTE"`, "does not list hello=1.1")
}

func TestE2EARepeatedRollbackTakesNoSecondReleaseBackAfterTheAdminHasRemovedTheBadFiles(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.[012]"))
	v.failJob("InRelease", rollBackRemote("hello"))
	v.shell(failure.OK, `reprosign publish --remote "$REMOTE" $(printf -- '--remove %s ' 1.2/*)`)

	for _, argument := range []string{"hello", "hello=1.2", "1.1/hello_1.1_amd64.deb"} {
		v.shell(failure.OK, rollBackRemote(argument))
		v.wantServed("1.0 1.1")
		v.wantWithdrawn("1.2")
	}
}
