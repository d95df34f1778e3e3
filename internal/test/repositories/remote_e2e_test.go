//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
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

func TestE2EAnExistingRepositoryOnARemoteKeepsItsNumberOfVersions(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	for _, version := range []string{"0.9", "1.0", "1.1"} {
		v.release(version)
	}
	v.shell(failure.OK, "reprosign publish first 1.0/*.deb && cp -rL first www && rm -r www/dists/.stable")
	v.shell(failure.OK, "reprosign publish --remote www 1.0/*")
	v.shell(failure.OK, "reprosign publish --remote www 1.1/*")
	v.wantHello("1.1")
	v.shell(failure.OK, "reprosign publish --remote www 1.0/*", "does not list hello-data_1.0_all.deb")
	v.shell(failure.Usage, "reprosign publish --remote www 0.9/*", "does not list hello-data_0.9_all.deb")
	v.wantHello("1.1")
	v.shell(failure.OK, "! find www -name 'hello*0.9*' | grep .")
}

func TestE2ETheNextJobDeliversTheRPMsThatADeadJobHasGivenANewKeysSignature(t *testing.T) {
	t.Parallel()
	device := &harness.Device{Private: evidencetest.Ed25519("next key for packages")}
	next := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "next", Created: keysCreated}, device.Private))
	v := addBranch(newMixedVendor(t, attest.IndexAll, signer.Certificate{Certificate: next, Key: device}), "1.0")
	v.shell(failure.OK, job("1.0"))
	v.download()
	v.shell(failure.OK, "cp -r www old")
	newPublisherFixture(t, v.Repository).changePolicy(t, func(s *policy.Suite) {
		s.Certificates = slices.Clone(s.Certificates)
		i := slices.IndexFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		s.Certificates[i].Fingerprint = next.Fingerprint()
	})
	again := harness.PackageRelease{Source: "hello", Version: "1.0-1", Files: testkit.Must(filepath.Glob(v.in("1.0/*.rpm")))}
	v.AwaitState(t, v.RebuildPackages(t, again), bus.StateSigned)
	v.failJob("repomd", job("1.0"))

	wantNextKey := "zcat www/repodata/$(grep -o '[0-9a-f]*-primary.xml.gz' www/repodata/repomd.xml) | grep -c " + next.Fingerprint() + " | grep -x 2"
	v.shell(failure.OK, `reprosign publish --remote "$REMOTE"`, "carrying over hello-1.0-1.x86_64.rpm")
	v.wantServed("1.0")
	v.shell(failure.OK, wantNextKey)

	// The host still has the files with the old signature, and a thief lists them again.
	v.shell(failure.OK, "reprosign publish old --index rpm --supersede")
	v.shell(failure.OK, `reprosign publish --remote "$REMOTE"`, "not carrying over hello-1.0-1.x86_64.rpm")
	v.wantServed("1.0")
	v.shell(failure.OK, wantNextKey)
}

func TestE2EAJobDoesNotCarryOverAFileWithOtherBytesThanWereSigned(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.release("1.1")
	v.release("1.2")
	v.shell(failure.OK, "mkdir www && reprosign publish --remote www 1.0/* && cp -r www private")
	v.shell(failure.OK, "reprosign publish private 1.1/hello_*.deb")
	v.shell(failure.OK, "dpkg-deb --raw-extract 1.1/hello_*.deb other && touch other/backdoor")
	v.shell(failure.OK, "dpkg-deb --build other www/pool/stable/hello_1.1_amd64.deb")

	v.shell(failure.OK, "reprosign publish --remote www 1.2/*", "ignoring 1 file")
	v.wantHello("1.0 1.2")
}

func TestE2EAJobDoesNotCarryOverTheWithdrawnPackagesOfADeadJob(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.0"))
	v.failJob("InRelease", job("1.1"))
	v.shell(failure.OK, "reprosign withdraw hello=1.1 --as publisher --reason crashes --yes")
	v.shell(failure.OK, job("1.2"))
	v.wantServed("1.0 1.2")
}

func TestE2EAJobRefusesABranchThatAnotherToolHasReplaced(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0")+" --field Origin=Example")
	v.download() // These rebuilders keep no files.
	v.shell(failure.OK, "git -C host.git branch -D pages")
	v.wantPublishRefused(job("1.1"), "clients would lose hello 1.0, hello-data 1.0 and the field Origin", "#restore-a-lost-repository")
	v.shell(failure.OK, job("1.1")+" --restore www --yes", "has no index to compare with")
	v.wantServed("1.0 1.1")
	v.shell(failure.OK, "grep -x 'Origin: Example' www/dists/stable/InRelease")

	v.shell(failure.OK, "git -C host.git branch -D pages")
	v.wantPublishRefused(job("1.1"))
	v.shell(failure.OK, job("1.1")+" --supersede")
	v.wantServed("1.1")

	v.shell(failure.OK, "git -C host.git branch -D pages")
	v.shell(failure.OK, job("1.1"), "although index apt of suite stable was signed before")
}

func TestE2EAJobNamesTheRestoreForABranchThatWasReset(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.releaseTool()
	v.shell(failure.OK, job("1.0")+" && "+job("1.1"))
	v.download() // These rebuilders keep no files.
	v.shell(failure.OK, "git -C host.git branch -f pages pages~2")
	out := v.wantPublishRefused(job("tool"), "a higher version was signed")
	v.shell(failure.OK, v.hintedCommand(out, "bring it back")+" www")
	v.wantServed("1.0 1.1")
}

func TestE2ETheNextJobRepairsABucketWithTheSignatureOfAnotherIndex(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.release("1.1")
	v.shell(failure.OK, "mkdir www && reprosign publish --remote www 1.0/* && cp -r www earlier && reprosign publish --remote www 1.1/*")
	v.shell(failure.OK, "for f in dists/stable/InRelease repodata/repomd.xml.asc; do cp earlier/$f www/$f; done")
	v.shell(failure.OK, "reprosign publish --remote www 1.1/*")
	v.shell(failure.OK, "reprosign verify www/dists/stable/InRelease")
	v.shell(failure.OK, "! cmp earlier/dists/stable/InRelease www/dists/stable/InRelease")
	v.wantFromDnf("1.1")
}

func TestE2EJobsKeepTheEvidenceAndListsThatTheyDoNotDownload(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	// A line has the ID of a file's content, and its name.
	const list = `git -C host.git ls-tree -r pages | grep -E '/[0-9a-f]{64}[^/]*$' | sort`
	v.shell(failure.OK, job("1.0")+" && "+job("1.1")+" && "+list+" >before && "+job("1.2")+" && "+job("1.0")+" && "+list+" >after")
	if lost := v.Run(t, failure.OK, "comm", "-23", "before", "after"); lost != "" {
		t.Errorf("the jobs have changed or deleted:\n%s", lost)
	}
}
