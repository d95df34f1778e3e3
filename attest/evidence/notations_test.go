package evidence_test

import (
	"crypto"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

// maxHashedForOldRPM is the longest hashed part that rpm before 4.17.1 verifies: it keeps the length in one byte.
const maxHashedForOldRPM = 255

// hashedLength returns how many bytes of a signature packet are hashed (RFC 9580, 5.2.3).
func hashedLength(packet []byte) int {
	body := packet[2:]
	if packet[1] >= 192 { // the packet's length takes two bytes
		body = packet[3:]
	}
	const fixed = 6 // version, type, two algorithms, and the length of the subpackets
	return fixed + int(binary.BigEndian.Uint16(body[4:]))
}

func TestAShortSignatureFitsOldRPMAndNamesItsDecisionForEveryOrigin(t *testing.T) {
	t.Parallel()
	var ascii, multiByte []string
	for n := 1; n <= translog.MaxOrigin; n++ {
		ascii = append(ascii, strings.Repeat("a", n))
	}
	for shift := range 4 { // The policy allows only ASCII, but the function does not rely on that.
		multiByte = append(multiByte, strings.Repeat("a", shift)+strings.Repeat("𝄞", 60), strings.Repeat("a", shift)+strings.Repeat("ü", 120))
	}
	decision := attest.SHA256([]byte("decision"))
	created := evidencetest.Issued.Time()
	rsaKey, _ := pem.Decode(keytest.RSA4096PEM)
	for keyType, test := range map[string]struct {
		key     crypto.Signer
		origins []string
	}{
		"Ed25519": {evidencetest.Ed25519("openpgp"), append(multiByte, ascii...)},
		"RSA":     {testkit.Must(x509.ParsePKCS8PrivateKey(rsaKey.Bytes)).(crypto.Signer), []string{ascii[0], ascii[len(ascii)-1], multiByte[1]}},
	} {
		certificate, err := openpgp.Certify(openpgp.NewCertificate{UserID: "stable <stable@example.org>", Created: created}, test.key)
		testkit.Check(t, err)
		for _, origin := range test.origins {
			options := openpgp.Options{Created: created, Notations: evidence.ShortNotations(origin, decision)}
			signature, err := openpgp.SignBytes(certificate, test.key, []byte("header"), options)
			testkit.Check(t, err)
			if n := hashedLength(signature); n > maxHashedForOldRPM {
				t.Errorf("%s, %q: %d bytes are hashed", keyType, origin, n)
			}
			if named := testkit.Must(evidence.DecisionNamed(signature)); named != decision {
				t.Errorf("%s, %q: it names %v", keyType, origin, named)
			}
			if !evidence.IsShort(signature) {
				t.Errorf("%s, %q: it is not recognized as short", keyType, origin)
			}
		}
	}
}

func TestALongSignatureIsNotShortAndDoesNotFitOldRPM(t *testing.T) {
	t.Parallel()
	long := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1).Signatures[evidencetest.RPMHeaderAt]
	if evidence.IsShort(long) {
		t.Error("it is taken for a short signature")
	}
	if n := hashedLength(long); n <= maxHashedForOldRPM {
		t.Errorf("only %d bytes are hashed", n)
	}
}
