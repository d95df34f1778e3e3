//go:build long

package repositories_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

func TestLongAnExistingRepositoryOnARemoteKeepsItsNumberOfVersions(t *testing.T) {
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

func TestLongTheNextJobDeliversTheRPMsThatADeadJobHasGivenANewKeysSignature(t *testing.T) {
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

func TestLongAJobDoesNotCarryOverAFileWithOtherBytesThanWereSigned(t *testing.T) {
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

func TestLongAJobDoesNotCarryOverTheWithdrawnPackagesOfADeadJob(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1", "1.2")
	v.shell(failure.OK, job("1.0"))
	v.failJob("InRelease", job("1.1"))
	v.shell(failure.OK, "reprosign withdraw hello=1.1 --as publisher --reason crashes --yes")
	v.shell(failure.OK, job("1.2"))
	v.wantServed("1.0 1.2")
}

func TestLongAJobRefusesABranchThatAnotherToolHasReplaced(t *testing.T) {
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

func TestLongAJobNamesTheRestoreForABranchThatWasReset(t *testing.T) {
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

func TestLongTheNextJobRepairsABucketWithTheSignatureOfAnotherIndex(t *testing.T) {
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
