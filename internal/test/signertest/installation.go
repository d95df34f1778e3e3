package signertest

import (
	"crypto"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// Installation is the signer's part of what reprosign init creates for systemd. It has two
// certificates: "stable" is valid, and "lapsed" has expired. Each has signed the file
// "signed", a day after the certificate was created.
type Installation struct {
	Dir, Settings  string
	Stable, Lapsed string // files of the certificates
	Device         *nethsmtest.Server
	Certified      uint64 // signatures that the device made during Install

	client key.Device
}

// Install starts a soft HSM and writes the files of an [Installation].
func Install(t *testing.T) *Installation {
	t.Helper()
	device, err := nethsmtest.Provisioned(nethsmtest.Setup{
		Users: []nethsmtest.User{{ID: "signer", Role: "Operator", Passphrase: OperatorPassphrase}},
		Keys:  []nethsmtest.Key{{ID: "stable"}, {ID: "lapsed"}},
	})
	testkit.Check(t, err)
	url, pin := nethsmtest.Start(t, device)
	trust := "sha256:" + strings.TrimPrefix(pin, "sha256:")
	in := &Installation{Dir: t.TempDir(), Device: device}
	in.Settings = in.Path("signer.toml")
	in.Stable = in.Path("certificates/stable.asc")
	in.Lapsed = in.Path("certificates/lapsed.asc")
	for _, dir := range []string{"certificates", "private/signer", "state"} {
		testkit.Check(t, os.MkdirAll(in.Path(dir), 0o700))
	}
	Write(t, in.Path("private/signer/passphrase"), OperatorPassphrase)
	Write(t, in.Path("signed"), "a package")
	Write(t, in.Settings, fmt.Sprintf(`state = %q
certificate = [{file = %q, key = "stable"}, {file = %q, key = "lapsed"}]
nethsm = {url = %q, trust = %q, user = "signer", passphrase = "credential:passphrase"}
`, in.Path("state"), in.Stable, in.Lapsed, url, trust))
	in.client = testkit.Must(nethsm.Open(nethsm.Config{
		URL: url, Trust: testkit.Must(nethsm.ParseTrust(trust)), User: "signer", Passphrase: nethsm.PassphraseFile(in.Path("private/signer/passphrase")),
	}))
	t.Cleanup(func() { testkit.Check(t, in.client.Close()) })
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	for id, age := range map[string]time.Duration{"stable": year, "lapsed": 3 * year} {
		k := in.Key(t, id)
		created := time.Now().Add(-age).Truncate(time.Second)
		c, err := openpgp.Certify(openpgp.NewCertificate{UserID: id + " <" + id + "@example.org>", Created: created, Lifetime: 2 * year}, k)
		testkit.Check(t, err)
		Write(t, in.Path("certificates/"+id+".asc"), string(c.Armor()))
		in.Sign(t, id, created.Add(day))
	}
	in.Certified = Signatures(device)
	return in
}

// Key opens a key in the device.
func (in *Installation) Key(t *testing.T, id string) crypto.Signer {
	t.Helper()
	return key.Signer(t.Context(), testkit.Must(in.client.Open(t.Context(), id)))
}

// Path returns the path of a file in the installation.
func (in *Installation) Path(name string) string { return filepath.Join(in.Dir, name) }

// Sign signs the file "signed" with the key id, dates the signature at, and writes it to
// the file id+".sig".
func (in *Installation) Sign(t *testing.T, id string, at time.Time) {
	t.Helper()
	k := in.Key(t, id)
	c := Certificate(in.Path("certificates/" + id + ".asc")).Certificate()
	signature, err := openpgp.SignBytes(c, k, []byte("a package"), openpgp.Options{Created: at.Truncate(time.Second)})
	testkit.Check(t, err)
	Write(t, in.Path(id+".sig"), string(signature))
}

// Sqv runs Sequoia's sqv to verify the signature that [Installation.Sign] wrote for id,
// against the file certificate.
func (in *Installation) Sqv(t *testing.T, id, certificate string) error {
	t.Helper()
	out, err := Tool(t, "sqv", in.Dir, "sqv", "--keyring", certificate, in.Path(id+".sig"), in.Path("signed"))
	if err != nil {
		return fmt.Errorf("sqv: %w\n%s", err, out)
	}
	return nil
}

// WantRecorded checks that the device has made n signatures since [Install], and that the
// signer's state records n as well.
func (in *Installation) WantRecorded(t *testing.T, n int) {
	t.Helper()
	recorded, err := signingkey.State(in.Path("state")).Recorded()
	made := Signatures(in.Device) - in.Certified
	if err != nil || made != uint64(n) || recorded["stable"]+recorded["lapsed"] != n {
		t.Errorf("the device signed %d times, recorded are %v (%v); want %d", made, recorded, err, n)
	}
}
