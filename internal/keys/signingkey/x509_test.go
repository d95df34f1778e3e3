package signingkey_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

func TestAnX509FileHasExactlyOneCertificate(t *testing.T) {
	c, _ := evidencetest.SecureBoot(t, 0)
	der, text := string(c.DER()), string(signingkey.X509{Certificate: c}.PEM())
	for data, accepted := range map[string]bool{
		der: true, text: true, "subject=Example\n" + text: true,
		"": false, der[:len(der)-1]: false, der + "\n": false, text + text: false,
		strings.ReplaceAll(text, "CERTIFICATE", "PRIVATE KEY"): false,
		string(evidencetest.Certify(t, "Example").Armor()):     false,
	} {
		if _, err := signingkey.ParseX509("file", []byte(data)); (err == nil) != accepted {
			t.Errorf("%q: got %v", data, err)
		}
	}
}

func FuzzParseX509(f *testing.F) {
	c, _ := evidencetest.SecureBoot(f, 0)
	f.Add(c.DER())
	f.Add(signingkey.X509{Certificate: c}.PEM())
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := signingkey.ParseX509("file", data)
		if err != nil {
			return
		}
		if again, err := signingkey.ParseX509("file", c.PEM()); err != nil || again.Fingerprint() != c.Fingerprint() || !signingkey.LooksLikeX509(data) {
			t.Errorf("it is not recognized, or does not read back: %v", err)
		}
	})
}

func TestTheListOfAKeyHasFilesAndNoDerivedValues(t *testing.T) {
	boot, _ := evidencetest.SecureBoot(t, 0)
	files, release := evidencetest.Certify(t, "Example"), attest.Digest{1}
	decision := &translog.DecisionFact{Release: release}
	for _, name := range []string{"a.efi", "a.efi/authenticode", "b.deb", "b.deb/relations", "c.rpm", "c.rpm/rpm-header"} {
		decision.Artifacts = append(decision.Artifacts, translog.NamedBytes{Name: name})
	}
	for want, certificate := range map[string][]byte{"signed 1 file ": boot.DER(), "signed 3 files": files.Binary()} {
		var out strings.Builder
		y := signingkey.Ceremony{State: "state", Out: &out, Notes: &out, Facts: func(take func(translog.Fact) error) error {
			signed := func(fingerprint string) error {
				return take(translog.Fact{Signatures: &translog.SignaturesFact{Release: release, Certificate: fingerprint}})
			}
			return errors.Join(take(translog.Fact{Statement: release, Opening: &translog.OpeningFact{Suite: "stable"}}),
				take(translog.Fact{Decision: decision}), signed(boot.Fingerprint()), signed(files.Fingerprint()))
		}}
		file := filepath.Join(t.TempDir(), "certificate")
		err := errors.Join(os.WriteFile(file, certificate, 0o600), y.ListSigned(file))
		if got := out.String(); err != nil || !strings.Contains(got, want) || !strings.Contains(got, " a.efi\n") || strings.Contains(got, "/") {
			t.Errorf("got %v, want %q in:\n%s", err, want, got)
		}
	}
}
