//go:build long

package repositories_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// helloRecommending returns hello with one recommendation that has no operator, as nfpm stores what it cannot parse.
func helloRecommending(version, name, rest string) rpmtest.Package {
	p := helloFor(version, "x86_64")
	p.Tags = map[uint32]any{5046: []string{name}, 5047: []string{rest}, 5048: []uint32{0}}
	return p
}

func TestLongPublishNamesWhatDnfWouldMakeOfAnRPM(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseRPMs("1.0", helloRecommending("1.0", "absent", "| lib"))
	v.shell(failure.Refused, "reprosign publish www 1.0/*", "1.0/hello-1.0-1.x86_64.rpm", `write "(absent or lib)"`)

	v.releaseRPMs("2.0", helloRecommending("2.0", "lib>=2.0", ""), helloFor("2.0", "arm64"))
	v.shell(failure.OK, "reprosign publish www 2.0/* --keep all", `write "lib >= 2.0"`, "warning: 2.0/hello-2.0-1.arm64.rpm has the architecture arm64")

	v.releaseRPMs("3.0", helloFor("3.0-1.el8", "x86_64"), helloFor("3.0-1.fc41", "x86_64"))
	v.shell(failure.OK, "reprosign publish www 3.0/*.el8.* 2>printed && ! grep warning printed")
	v.shell(failure.Refused, "reprosign publish www 3.0/*.fc41.*", "hello is built for el8 and fc41", "--yes`")
	v.shell(failure.OK, "reprosign publish www 3.0/*.fc41.* --yes", "hello is built for el8 and fc41", "rpm.md#several-distributions")
}

// listUnchecked has an index with one file signed, as a publisher did that checked no dependencies.
func (v *mixedVendor) listUnchecked(file string) {
	v.t.Helper()
	r := testkit.Must(repodir.Open(v.in("www"), policy.IndexRPM, repodir.Repodata))
	testkit.Check(v.t, r.Add(v.in(file)))
	testkit.Must(r.Write(time.Now(), 0))
	testkit.Check(v.t, r.Publish(), r.Close())
	v.shell(failure.OK, "reprosign index sign www/repodata/repomd.xml")
}

func TestLongAListedRPMWithAMisspelledDependencyStaysAndCanReturn(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexReport)
	old := helloRecommending("1.0", "absent", "| lib")
	v.Write(t, old.FileName(), string(repotest.SignAsOther(t, rpmtest.Pack(old))))
	v.listUnchecked(old.FileName())
	v.shell(failure.OK, "reprosign publish www "+old.FileName())
	v.releaseFor("2.0", "x86_64")
	v.shell(failure.OK, "reprosign publish www 2.0/*", "hello: 1.0-1 -> 2.0-1")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "www now offers hello 1.0-1")
}

func TestLongARollbackDeletesTheBadRPMWithTheSignatureOfEachKey(t *testing.T) {
	t.Parallel()
	device := &harness.Device{Private: evidencetest.Ed25519("next key for packages")}
	next := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "next", Created: keysCreated}, device.Private))
	v := newMixedVendor(t, attest.IndexAll, signer.Certificate{Certificate: next, Key: device})
	v.releaseFor("1.0", "x86_64")
	v.releaseFor("2.0", "x86_64")
	v.shell(failure.OK, "reprosign publish www 1.0/* 2.0/* --keep all")
	newPublisherFixture(t, v.Repository).changePolicy(t, func(s *policy.Suite) {
		s.Certificates = slices.Clone(s.Certificates)
		i := slices.IndexFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		s.Certificates[i].Fingerprint = next.Fingerprint()
	})
	v.releaseRPMs("2.0-1", helloFor("2.0", "x86_64"))
	v.shell(failure.OK, "reprosign publish www 2.0/* && find www -name 'hello-2.0*.rpm' | wc -l | grep -x 2")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins)
	v.shell(failure.OK, "find www -name 'hello-2.0*.rpm' | wc -l | grep -x 0")
}
