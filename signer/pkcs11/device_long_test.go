//go:build long

package pkcs11_test

import (
	"crypto/rsa"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/pkcs11"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

func TestLongTheTokenGeneratesAnRSAKeyOf4096Bits(t *testing.T) {
	hsm := pkcs11test.New(t, "signing")
	d := open(t, config(t, hsm.URI("")))
	if bits := testkit.Must(d.Generate(t.Context(), "rsa", pkcs11.RSA4096)).(*rsa.PublicKey).N.BitLen(); bits != 4096 {
		t.Errorf("got %d bits", bits)
	}
	testkit.Check(t, sign(t, d, "rsa"))
	expectOnlySigning(t, hsm, 1)
}
