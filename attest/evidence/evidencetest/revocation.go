package evidencetest

import (
	"crypto"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// Revoke returns the binary signature by which the primary key of a certificate revokes itself as compromised.
func Revoke(tb testing.TB, c *openpgp.Certificate, primary crypto.Signer) []byte {
	tb.Helper()
	armored, err := openpgp.Revoke(c, primary, openpgp.Revocation{Created: c.KeyCreated(), Reason: openpgp.Compromised})
	if err != nil {
		tb.Fatal(err)
	}
	var signatures openpgp.Revocations
	signatures.Collect(armored)
	return signatures[0]
}

// AppendRevocation logs a coordinator's statement that signature revokes c, without
// checking the signature.
func (w *World) AppendRevocation(tb testing.TB, c *openpgp.Certificate, signature []byte) {
	tb.Helper()
	r := attest.Revocation{Coordinator: w.Coordinator.Name(), Certificate: c.Binary(), Signature: signature}
	w.Log.Append(tb, seal(tb, w.Coordinator, r), w.Coordinator.VerifierKey)
}
