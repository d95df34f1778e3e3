package openpgp_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func TestANamedSubkeyAdmitsNoOtherKeyOfItsCertificate(t *testing.T) {
	t.Parallel()
	config := &pgp.Config{Algorithm: pgp.PubKeyAlgoEdDSA}
	e, err := gocrypto.NewEntity("Archive", "", "archive@example.org", config)
	if err != nil {
		t.Fatal(err)
	}
	var certificate bytes.Buffer
	if err := errors.Join(e.AddSigningSubkey(config), e.AddSigningSubkey(config), e.Serialize(&certificate)); err != nil {
		t.Fatal(err)
	}
	keys := map[string]*pgp.PublicKey{
		"primary": e.PrimaryKey, "encrypting": e.Subkeys[0].PublicKey, "old": e.Subkeys[1].PublicKey, "new": e.Subkeys[2].PublicKey,
	}
	for named, admitted := range map[string][]string{
		"primary":     {"primary", "old", "new"},
		"primary new": {"primary", "old", "new"},
		"old new":     {"old", "new"},
		"new":         {"new"},
		"encrypting":  nil,
	} {
		t.Run(named, func(t *testing.T) {
			var fingerprints []string
			for name := range strings.FieldsSeq(named) {
				fingerprints = append(fingerprints, fmt.Sprintf("%X", keys[name].Fingerprint))
			}
			// The publisher reads the certificate and writes it into the list, where agents read it.
			var sent bytes.Buffer
			k, err := openpgp.ReadKeyring(certificate.Bytes(), fingerprints)
			if err := errors.Join(err, k.Write(&sent)); err != nil {
				t.Fatal(err)
			}
			if k, err = openpgp.ReadKeyring(sent.Bytes(), fingerprints); err != nil {
				t.Fatal(err)
			}
			for _, signer := range []string{"primary", "old", "new"} {
				var signature bytes.Buffer
				if err := gocrypto.DetachSign(&signature, e, strings.NewReader("package"), &pgp.Config{SigningKeyId: keys[signer].KeyId}); err != nil {
					t.Fatal(err)
				}
				want := openpgp.ErrNotVouched
				if slices.Contains(admitted, signer) {
					want = nil
				}
				err := k.VerifyFile(signature.Bytes(), func() (io.Reader, error) { return strings.NewReader("package"), nil })
				if !errors.Is(err, want) {
					t.Errorf("signed by the %s key: got %v, want %v", signer, err, want)
				}
			}
		})
	}
}
