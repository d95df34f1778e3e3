package openpgp_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// The tests of reprosign verify ask gpg. Their dates are not sure to be in the past, which sqv requires.
func TestSqvAcceptsASignatureByApprovalOnlyWithItsCertificate(t *testing.T) {
	t.Parallel()
	key, dir, image := ed25519Key(t), t.TempDir(), []byte("image")
	c := certify(t, key)
	decision := attest.ApprovedDecision{Approvers: []string{"alice", "bob"}, Eligible: 3}
	signature, err := openpgp.SignBytes(c, key, image, openpgp.Options{
		Created: signed, Notations: evidence.ApprovedNotations("log.example.org", attest.Digest{1}, decision, attest.Digest512{2}),
	})
	if err != nil {
		t.Fatal(err)
	}
	asc, file := write(t, filepath.Join(dir, "asc"), openpgp.Armor(signature)), write(t, filepath.Join(dir, "image"), image)
	for certificate, expected := range map[*openpgp.Certificate]bool{c: true, certify(t, rsaKey(t)): false} {
		keyring := write(t, filepath.Join(dir, "keyring"), certificate.Binary())
		if out, err := tool(t, "sqv", dir, "sqv", "--keyring", keyring, asc, file); (err == nil) != expected {
			t.Errorf("got %v, expected accepted %t:\n%s", err, expected, out)
		}
	}
}
