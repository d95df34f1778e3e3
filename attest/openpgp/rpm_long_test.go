//go:build long

package openpgp_test

import (
	"os"
	"strings"
	"testing"
)

func TestLongRPMImportsTheCertificateAndAcceptsItsSignatures(t *testing.T) {
	for i, kind := range keyKinds {
		t.Run(kind.name, func(t *testing.T) {
			key := kind.key(t)
			c := certify(t, key)
			h := newRPMFixture(t)
			// rpmsign asks for a signature over the header, and gets none yet.
			if out, err := h.run(t, "rpmsign", "--addsign", h.pkg); err == nil {
				t.Fatalf("rpmsign signs with nothing:\n%s", out)
			}
			header, err := os.ReadFile(h.path("header"))
			if err != nil {
				t.Fatal(err)
			}
			write(t, h.path("signature"), sign(t, c, key, header))
			if out, err := h.run(t, "rpmsign", "--addsign", h.pkg); err != nil {
				t.Fatalf("rpmsign: %v\n%s", err, out)
			}
			importKey := func(armored []byte) {
				t.Helper()
				if out, err := h.run(t, "rpmkeys", "--import", write(t, h.path("cert.asc"), armored)); err != nil {
					t.Fatalf("rpmkeys --import: %v\n%s", err, out)
				}
			}
			importKey(certify(t, keyKinds[1-i].key(t)).Armor())
			if out, err := h.checkSignature(t, h.pkg); err == nil || !strings.Contains(out, "NOKEY") {
				t.Errorf("with another's certificate: %v\n%s", err, out)
			}
			importKey(c.Armor())
			keyID := strings.ToLower(c.Fingerprint()[len(c.Fingerprint())-8:])
			out, err := h.checkSignature(t, h.pkg)
			if err != nil || !strings.Contains(out, "Signature, key ID "+keyID+": OK") {
				t.Errorf("rpmkeys --checksig: %v\n%s", err, out)
			}
			if out, err := h.run(t, "rpm", "--erase", "gpg-pubkey-"+keyID); err != nil {
				t.Fatalf("rpm --erase: %v\n%s", err, out)
			}
			importKey(extendedAndCertified(t, key, 12).Armor())
			if out, err := h.checkSignature(t, h.pkg); err != nil {
				t.Errorf("after extensions: %v\n%s", err, out)
			}
			data, err := os.ReadFile(h.pkg)
			if err != nil {
				t.Fatal(err)
			}
			data[len(data)-1] ^= 1
			if out, err := h.checkSignature(t, write(t, h.path("changed.rpm"), data)); err == nil {
				t.Errorf("rpm accepts a changed payload:\n%s", out)
			}
		})
	}
}
