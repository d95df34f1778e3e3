//go:build e2e

package cycle_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// oldKey signs as the device does that an RSA key was imported into.
type oldKey struct{ crypto.Signer }

func (k oldKey) Sign(_ context.Context, digest []byte) ([]byte, error) {
	return k.Signer.Sign(rand.Reader, digest, crypto.SHA512)
}

// exportedSubkey has gpg make what many repositories have, a primary key that is
// kept offline and could sign, and an RSA-3072 subkey that does, and returns what
// gpg exports without the primary's secret.
func exportedSubkey(t *testing.T) []byte {
	t.Helper()
	home, err := os.MkdirTemp("/tmp", "pgp") //nolint:usetesting // t.TempDir is too long for gpg's sockets
	testkit.Check(t, err)
	run := func(program string, arguments ...string) string {
		t.Helper()
		cmd := exec.Command(program, arguments...) // also after t.Context
		cmd.Env = append(os.Environ(), "GNUPGHOME="+home)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v (Debian package gpg): %v\n%s", program, arguments, err, out)
		}
		return string(out)
	}
	t.Cleanup(func() {
		run("gpgconf", "--kill", "all")
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	gpg := func(arguments ...string) string {
		t.Helper()
		return run("gpg", append([]string{
			"--batch", "--no-tty", "--pinentry-mode", "loopback", "--passphrase", "",
			"--faked-system-time", time.Now().Add(-time.Hour).UTC().Format("20060102T150405"),
		}, arguments...)...)
	}
	gpg("--quick-generate-key", "old@example.org", "ed25519", "cert,sign", "1y")
	_, rest, _ := strings.Cut(gpg("--with-colons", "--list-keys"), "\nfpr:::::::::")
	primary, _, _ := strings.Cut(rest, ":")
	gpg("--quick-add-key", primary, "rsa3072", "sign", "1y")
	out := filepath.Join(home, "exported")
	gpg("--output", out, "--export-secret-subkeys", primary)
	data, err := os.ReadFile(out)
	testkit.Check(t, err)
	return data
}

func TestE2EASuiteIsSignedByTheSubkeyOfAnOldCertificate(t *testing.T) {
	t.Parallel()
	keys, err := openpgp.ParseSecretKeys(exportedSubkey(t), time.Now())
	testkit.Check(t, err)
	subkey := keys[1]
	err = subkey.Use(nil, func(private crypto.Signer) error {
		if _, ok := private.(*rsa.PrivateKey); !ok {
			t.Fatalf("the subkey is a %T", private)
		}
		h := harness.Start(t, harness.Options{Also: []signer.Certificate{{Certificate: subkey.Certificate, Key: oldKey{private}}}, Change: func(p *policy.Policy) {
			c := p.Suites[0].Certificates[0]
			c.Fingerprint = subkey.Fingerprint
			p.Suites[0].Certificates = append(p.Suites[0].Certificates, c)
			slices.SortFunc(p.Suites[0].Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
		}})
		releases, builds := h.SubmitSeveral(t, 1)
		h.VoteAll(t, releases[0], builds[0])
		wantSignedBy(t, h, releases[0], builds[0], h.Certificate.Fingerprint(), subkey.Fingerprint)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
