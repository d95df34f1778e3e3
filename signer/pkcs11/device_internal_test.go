package pkcs11

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestAnEd25519KeyIsReadInEachFormThatModulesGive(t *testing.T) {
	// It begins like an OCTET STRING, which a bare point may.
	point := ed25519.PublicKey(append([]byte{0x04, 0x1e}, bytes.Repeat([]byte{7}, 30)...))
	info, err := x509.MarshalPKIXPublicKey(point)
	testkit.Check(t, err)
	for name, values := range map[string]attributes{
		"name and OCTET STRING":      {ckaECParams: curveName, ckaECPoint: slices.Concat(octetString, point)},
		"OID and bare point":         {ckaECParams: curveOID, ckaECPoint: point},
		"GnuPG's OID and BIT STRING": {ckaECParams: curveOfGnuPG, ckaECPoint: slices.Concat(bitString, point)},
		"CKA_PUBLIC_KEY_INFO":        {ckaPublicKeyInfo: info},
	} {
		if got, err := parsePublic(values); err != nil || !point.Equal(got) {
			t.Errorf("%s: got %x, %v", name, got, err)
		}
	}
	for name, values := range map[string]attributes{
		"X25519":        {ckaECParams: []byte("\x13\x0acurve25519"), ckaECPoint: point},
		"short point":   {ckaECParams: curveOID, ckaECPoint: point[1:]},
		"long point":    {ckaECParams: curveOID, ckaECPoint: slices.Concat(point, point)},
		"huge exponent": {ckaModulus: point, ckaPublicExponent: point},
	} {
		if got, err := parsePublic(values); !errors.Is(err, key.ErrMisconfigured) {
			t.Errorf("%s: got %x, %v", name, got, err)
		}
	}
}
