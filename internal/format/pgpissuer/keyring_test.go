package pgpissuer_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	pgp "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func wantCertificates(t *testing.T, keyring []byte, want ...pgpissuer.Certificate) {
	t.Helper()
	got, err := pgpissuer.Certificates(keyring)
	testkit.Check(t, err)
	diff := cmp.Diff(want, got)
	if diff != "" {
		t.Errorf("the certificates (-want +got):\n%s", diff)
	}
}

func TestAKeyringHasTheKeysThatGPGLists(t *testing.T) {
	t.Parallel()
	gpg := newGPG(t)
	gpg("--quick-generate-key", "First", "future-default", "default", "never") // with a subkey
	gpg("--quick-generate-key", "Second", "ed25519", "sign", "never")
	var want []pgpissuer.Certificate
	for line := range strings.Lines(string(gpg("--with-colons", "--list-keys"))) {
		fields := strings.Split(line, ":")
		switch fields[0] {
		case "pub":
			want = append(want, pgpissuer.Certificate{pgpissuer.KeyID(fields[4])})
		case "sub":
			want[len(want)-1] = append(want[len(want)-1], pgpissuer.KeyID(fields[4]))
		}
	}
	armored := gpg("--armor", "--comment", "a comment", "--export")
	for _, keyring := range [][]byte{
		gpg("--export"),
		armored,
		bytes.ReplaceAll(armored, []byte("\n"), []byte("\r\n ")),
		slices.Concat([]byte("Our keys\n"), gpg("--armor", "--export", "First"), []byte("and\n"), gpg("--armor", "--export", "Second")),
	} {
		wantCertificates(t, keyring, want...)
	}
}

func TestAKeyOfVersion6HasTheIDThatItsSignaturesName(t *testing.T) {
	t.Parallel()
	entity := testkit.Must(pgp.NewEntity("Example", "", "", &packet.Config{V6Keys: true, Algorithm: packet.PubKeyAlgoEd25519}))
	var keyring bytes.Buffer
	testkit.Check(t, entity.PrimaryKey.Serialize(&keyring))
	wantCertificates(t, keyring.Bytes(), pgpissuer.Certificate{pgpissuer.KeyID(fmt.Sprintf("%016X", entity.PrimaryKey.KeyId))})
}

func TestAKeyringThatCouldHideAKeyIsRefused(t *testing.T) {
	t.Parallel()
	const key = "\xc6\x01\x04"
	for name, keyring := range map[string]string{
		"no packets":      "KBXf",
		"subkey first":    "\xce\x01\x04",
		"cut short":       key + "\xce\x09\x04",
		"empty key":       "\xc6\x00",
		"unknown version": "\xc6\x01\x07",
		"damaged armor":   "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n!\n",
		"too large":       strings.Repeat(key, pgpissuer.MaxKeyring/len(key)+1),
	} {
		got, err := pgpissuer.Certificates([]byte(keyring))
		if err == nil {
			t.Errorf("%s: got %d certificates", name, len(got))
		}
	}
}

func FuzzEveryCertificateHasAKey(f *testing.F) {
	f.Add([]byte("\xc6\x01\x04\xce\x01\x06"))
	f.Add([]byte("-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nxgEE\n=ABCD\n-----END PGP PUBLIC KEY BLOCK-----\n"))
	f.Fuzz(func(t *testing.T, keyring []byte) {
		certificates, _ := pgpissuer.Certificates(keyring)
		for _, c := range certificates {
			if len(c) == 0 {
				t.Error("a certificate has no key")
			}
		}
	})
}
