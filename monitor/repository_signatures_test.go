package monitor_test

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

// suiteKey is the private key of the suite's certificate for artifacts.
var suiteKey = evidencetest.Ed25519("openpgp " + evidencetest.Suite)

var unsignedRPM = rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "1"})

func (p *repositoryFixture) serveCertificate(c *openpgp.Certificate) {
	p.Set("certificates/"+c.Fingerprint()+".asc", c.Armor())
}

// signedRPM returns a package with the suite's signature. The log has no release of it, as after a restore.
func (p *repositoryFixture) signedRPM(t *testing.T) []byte {
	t.Helper()
	return repotest.SignAsReprosignWith(t, unsignedRPM, p.Certificate, suiteKey)
}

// forgedRPM is like [published.signedRPM], but the signature does not verify.
func (p *repositoryFixture) forgedRPM(t *testing.T) []byte {
	t.Helper()
	signed := p.signedRPM(t)
	signature := testkit.Must(rpmfile.Read(bytes.NewReader(signed), int64(len(signed)))).Signatures()[0]
	signed[bytes.Index(signed, signature)+len(signature)-1] ^= 1
	return signed
}

func (p *repositoryFixture) putRPM(t *testing.T, content []byte) {
	t.Helper()
	p.putRPMs(t, p.NewIndex(), repotest.NewIndex(p.now.Time(), content))
}

func (p *repositoryFixture) revokeSuiteKey(t *testing.T) {
	t.Helper()
	p.AppendRevocation(t, p.Certificate, evidencetest.Revoke(t, p.Certificate, suiteKey))
	p.Publish(t)
}

// acceptsAfterRestart checks that a monitor which reads all packages again raises nothing, now or later.
func (p *repositoryFixture) acceptsAfterRestart(t *testing.T) {
	t.Helper()
	p.restart(t)
	p.wantQuiet(t)
	p.staysQuiet(t)
}

func TestAListedRPMWithABadSignatureIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.serveCertificate(p.Certificate)
	p.putRPM(t, p.forgedRPM(t))
	p.wantRaised(t, "hello-1-1.noarch.rpm: verifying OpenPGP signature", monitor.IndexDiffers)
	p.wantQuiet(t)
}

func TestAListedRPMWithTheSignatureOfAKeyThatNoPolicyNamesIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.putRPM(t, repotest.SignAsReprosign(t, unsignedRPM))
	p.wantRaised(t, "which no policy has named for artifacts", monitor.IndexDiffers)
}

func TestAnIndexThatListsAnRPMOfARevokedKeyIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.revokeSuiteKey(t)
	p.putRPM(t, p.signedRPM(t))
	p.wantRaised(t, "is signed by a key that was revoked before the decision", monitor.IndexDiffers)
}

func TestARevocationAfterAnIndexDoesNotAccuseTheSigner(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.serveCertificate(p.Certificate)
	p.putRPM(t, p.signedRPM(t))
	p.revokeSuiteKey(t)
	p.acceptsAfterRestart(t)
}

func TestAListedRPMKeepsTheSignatureOfARetiredKey(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.serveCertificate(p.Certificate)
	p.Record(t, attest.RecordPolicy, p.Envelope)
	next := usePolicy(t, p.World, func(next *policy.Policy) {
		next.Suites = slices.Clone(next.Suites)
		s := &next.Suites[0]
		s.Certificates = slices.Clone(s.Certificates)
		i := slices.IndexFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		s.Certificates[i].Fingerprint = p.Certify(t, "next").Fingerprint()
		slices.SortFunc(s.Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
	})
	p.Record(t, attest.RecordPolicy, next)
	p.Publish(t)
	p.runPass(t) // The monitor announces the policy.
	p.putRPM(t, p.signedRPM(t))
	p.acceptsAfterRestart(t)
}

func TestAServersCopyOfACertificateNeverAccusesTheSigner(t *testing.T) {
	t.Parallel()
	for name, serve := range map[string]func(p *repositoryFixture, path string){
		"missing":     func(*repositoryFixture, string) {},
		"damaged":     func(p *repositoryFixture, path string) { p.Set(path, []byte("Not Found")) },
		"another key": func(p *repositoryFixture, path string) { p.Set(path, repotest.Certificate().Armor()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := publishForRPM(t)
			serve(p, "certificates/"+p.Certificate.Fingerprint()+".asc")
			p.putRPM(t, p.signedRPM(t))
			p.acceptsAfterRestart(t)
		})
	}
}

func TestASignatureIsVerifiedOnceItsCertificateCanBeDownloaded(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	p.serveCertificate(p.Certificate)
	p.putRPM(t, p.forgedRPM(t))
	p.Away("certificates/")
	p.wantQuiet(t)
	p.Away("")
	p.wantRaised(t, "verifying OpenPGP signature", monitor.IndexDiffers)
}

func TestACertificateFromBeforeAnExtensionDoesNotAccuseTheSigner(t *testing.T) {
	t.Parallel()
	p := publishForRPM(t)
	draft := openpgp.NewCertificate{UserID: "outdated", Created: p.Certificate.KeyCreated(), Lifetime: time.Hour}
	p.serveCertificate(testkit.Must(openpgp.Certify(draft, suiteKey)))
	rpm := testkit.Must(rpmfile.Read(bytes.NewReader(unsignedRPM), int64(len(unsignedRPM))))
	notations := evidence.Notations(evidencetest.Origin, attest.Digest{1}, attest.GroundQuorum, attest.Digest512{1})
	signature, err := openpgp.SignBytes(p.Certificate, suiteKey, testkit.Must(io.ReadAll(rpm.Header())), openpgp.Options{Created: p.Certificate.KeyCreated().Add(2 * time.Hour), Notations: notations})
	testkit.Check(t, err)
	p.putRPM(t, testkit.Must(io.ReadAll(testkit.Must(rpm.Signed(signature)))))
	p.acceptsAfterRestart(t)
}
