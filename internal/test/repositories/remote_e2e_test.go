//go:build e2e

package repositories_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EANewRepositoryOnABranchKeepsFiveVersionsAndPrunesTheOthers(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2", "1.3", "1.4", "1.5")
	v.shell(failure.Usage, `reprosign publish --remote "$REMOTE"`, "has no repository", "check the address")
	v.shell(failure.OK, job("1.[0-4]"), "starting a new repository in git+file://", "hello: nothing -> 1.4 (amd64)")
	v.shell(failure.OK, job("1.5"), "hello: 1.4 -> 1.5 (amd64)", "hello: 1.4-1 -> 1.5-1 (x86_64)")
	v.wantServed("1.1 1.2 1.3 1.4 1.5")
	v.wantFromDnf("1.5")

	// The record of the unlisted files has survived the upload, and the job of an old tag does not fail.
	v.shell(failure.OK, `reprosign publish --remote "$REMOTE" --prune 1ms 1.0/*`, "does not list hello_1.0_amd64.deb", "needs no new index")
	v.shell(failure.OK, "! git -C host.git ls-tree -r --name-only pages | grep 'hello.*1\\.0'")
	v.wantServed("1.1 1.2 1.3 1.4 1.5")
}

func TestE2EAFileThatTheHostRefusesIsNeverSignedIntoAnIndex(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.0"))
	signatures := v.IndexDevice.Made.Load()
	v.failJob(`1\.1.*rpm`, job("1.1"))
	testkit.Check(t, os.WriteFile(v.in("host.git/hooks/pre-receive"), []byte("#!/bin/sh\nexit 1\n"), 0o755))
	v.shell(failure.Failed, `reprosign publish --remote "$REMOTE" --keep 3`) // A change without packages tests the right to write.
	if n := v.IndexDevice.Made.Load() - signatures; n != 0 {
		t.Errorf("%d signatures were made, want 0", n)
	}
	testkit.Check(t, os.Remove(v.in("host.git/hooks/pre-receive")))
	v.shell(failure.OK, job("1.2"))
	v.wantServed("1.0 1.2")
}

func TestE2EAJobOnARemoteWaitsForItsReleaseOnlyIfItIsToldTo(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0")
	v.shell(failure.OK, job("1.0"))
	undecided := harness.WriteCatalogue(t, t.TempDir(), "1.1", 2)[0]
	publish := slices.Concat([]string{"publish", "--remote", "git+file://" + v.in("host.git") + "#pages:packages"}, undecided.Files)
	v.Run(t, failure.Refused, slices.Concat([]string{"reprosign"}, publish)...)
	v.shell(failure.Timeout, `reprosign publish --remote "$REMOTE" --wait --timeout 1s `+strings.Join(undecided.Files, " "))
	v.wantPackageFiles("hello_1.0_amd64.deb", "hello-1.0-1.x86_64.rpm")

	rebuild := func() { v.RebuildPackages(t, undecided) }
	v.RunWaiting(t, "not decided yet", rebuild, append(publish, "--wait")...)
	v.download()
	v.shell(failure.OK, "grep -x 'Version: 1.1' www/dists/stable/main/binary-amd64/Packages")
}

func TestE2ETheJobOfAnotherProductDeliversThePackagesOfADeadJob(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.releaseTool()
	v.failJob("InRelease", job("1.0"))
	v.shell(failure.OK, job("tool"), "carrying over hello_1.0_amd64.deb", "carrying over hello-1.0-1.x86_64.rpm")
	v.wantServed("1.0")

	v.failJob("InRelease", job("1.1")+" --field Label=new --yes --keep 1")
	v.wantServed("1.0")
	v.shell(failure.OK, job("tool"), "hello: 1.0 -> 1.1 (amd64)", "hello: 1.0-1 -> 1.1-1 (x86_64)")
	v.wantServed("1.0 1.1")
	v.shell(failure.OK, "! grep Label www/dists/stable/InRelease")
}

func TestE2EOnlyANewRepositoryGetsAnOrigin(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	wantOrigin := func(want string) {
		t.Helper()
		v.download()
		v.shell(failure.OK, `test "$(sed -n 's/^Origin: //p' www/dists/stable/InRelease)" = '`+want+`'`)
	}
	const wipe = "git -C host.git branch -D pages && "
	v.shell(failure.OK, job("1.0"))
	wantOrigin(v.Policy.Log.Origin)
	v.shell(failure.OK, wipe+job("1.0"))
	wantOrigin(v.Policy.Log.Origin)

	v.shell(failure.Failed, job("1.0")+" --field Origin=", "apt update will fail", "pass --yes")
	wantOrigin(v.Policy.Log.Origin)
	v.shell(failure.OK, job("1.0")+" --field Origin= --yes")
	v.shell(failure.OK, job("1.1"))
	wantOrigin("")
	v.shell(failure.OK, wipe+job("1.[01]"))
	wantOrigin("")
}

func TestE2EAnAddressInPlaceOfADirectoryLeadsToTheFlagRemote(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.Usage, `reprosign publish "$REMOTE" 1.0/*`, "pass that address with --remote")
	v.shell(failure.OK, job("1.0")+" --keep 2")
	v.shell(failure.Usage, `reprosign rollback hello --dir "$REMOTE"`, "pass that address with --remote")
	v.shell(failure.Refused, "reprosign publish store:packages 1.1/*", "pass it as --remote store:packages")
}

func TestE2EAJobTakesNeitherFieldsNorRemovalsFromAThiefsIndex(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0"))
	v.asThief(`reprosign publish private --field Label=x --yes --keep 1 $(for f in 1.0/*; do echo --remove "$f"; done)`)
	v.shell(failure.OK, job("1.1")+" 2>&1 | tee printed && ! grep warning printed", "hello: 1.0 -> 1.1 (amd64)")
	v.wantServed("1.0 1.1")
	v.shell(failure.OK, "! grep Label www/dists/stable/InRelease")
}

func TestE2EARefusedIndexHoldsBackTheOtherIndexUntilItIsNamed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0"))
	v.Write(t, "1.1/other-1-1.noarch.rpm", string(repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "other", Version: "1"}))))
	out := v.wantPublishRefused(job("1.1"), "no decision in the log names it")
	v.shell(failure.OK, v.hintedCommand(out, "to publish only index apt"), "hello: 1.0 -> 1.1 (amd64)")
	v.wantPackageFiles("hello_1.0_amd64.deb", "hello_1.1_amd64.deb", "hello-1.0-1.x86_64.rpm")
}

func TestE2EAJobTakesWithdrawnPackagesOffTheHost(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.[01]"))
	v.shell(failure.OK, "reprosign withdraw hello=1.1 --as publisher --reason crashes --yes")
	v.wantPublishRefused(`reprosign publish --remote "$REMOTE"`, "if the newest published version is bad", "hello=1.1", "list --rests-on publisher")
	v.shell(failure.OK, job("1.2"), "hello_1.1_amd64.deb leaves the repository, because publisher has withdrawn it: crashes")
	v.wantPublishRefused(`reprosign publish --remote "$REMOTE" 1.1/*.deb`, "a withdrawn file cannot be published again")
	v.wantServed("1.0 1.2")
	v.wantPackageFiles("hello_1.0_amd64.deb", "hello_1.2_amd64.deb", "hello-1.0-1.x86_64.rpm", "hello-1.2-1.x86_64.rpm")
}
