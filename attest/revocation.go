package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Limits of a [Revocation], in bytes.
const (
	maxRevokedCertificate  = 256 << 10
	maxRevocationSignature = 16 << 10
)

// Revocation adds the revocation of an OpenPGP key to the log. A coordinator signs the
// statement only because each log entry needs an author. The revocation takes its authority
// from Signature, which the certificate's primary key made, and which readers of the log
// can verify themselves.
type Revocation struct {
	Coordinator string
	// Certificate is the binary OpenPGP certificate without its revocations, in the same
	// form as in an evidence bundle.
	Certificate []byte
	// Signature is one binary OpenPGP packet that revokes the primary key or the signing subkey.
	Signature []byte
}

// Check returns nil if the revocation is well-formed, else an error that wraps [ErrMalformed]. It
// does not parse the OpenPGP packets.
func (r Revocation) Check() error {
	if err := CheckName(r.Coordinator); err != nil {
		return fmt.Errorf("revocation: coordinator: %w", err)
	}
	if n := len(r.Certificate); n == 0 || n > maxRevokedCertificate {
		return fmt.Errorf("revocation: %w", malformed("certificate of %d bytes, 1 to %d allowed", n, maxRevokedCertificate))
	}
	if n := len(r.Signature); n == 0 || n > maxRevocationSignature {
		return fmt.Errorf("revocation: %w", malformed("signature of %d bytes, 1 to %d allowed", n, maxRevocationSignature))
	}
	return nil
}

// Encode returns the revocation in canonical JSON: the payload of its envelope. It fails if [Revocation.Check] does.
func (r Revocation) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

// walk reads or writes r as an in-toto statement in canonical JSON.
func (r *Revocation) walk(w *canonical.Walk) {
	w.Base64(beginStatement+`{"certificate":`, &r.Certificate)
	canonical.Word(w, `,"coordinator":`, &r.Coordinator)
	w.Base64(`,"signature":`, &r.Signature)
	// The subject follows from the signature, so parsing only compares it.
	subject := SHA256(r.Signature)
	w.HexAgain(`},"predicateType":"`+RevocationType+oneSubject+`"`, subject[:])
	w.Text(`},"name":"signature"}]}`)
}

// Seal signs the revocation with the coordinator's opening key, the key that also opens
// releases.
func (r Revocation) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("revocation", r.Coordinator, key, r.Encode)
}

// ParseRevocation reads a payload and verifies no signature; [OpenRevocation] does both.
func ParseRevocation(payload []byte) (Revocation, error) {
	return parseStatement[Revocation]("revocation", payload)
}

// OpenRevocation verifies the envelope with the opening key of the coordinator that the statement
// names, and returns the statement. It does not verify the OpenPGP signature.
func OpenRevocation(e *Envelope, coordinators Keys) (Revocation, error) {
	return openStatement("revocation", e, ParseRevocation, func(r Revocation) string { return r.Coordinator }, coordinators)
}
