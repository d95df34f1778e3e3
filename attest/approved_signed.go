package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// ApprovedSigned is the signer's statement that the signing device (HSM) made the single
// signature that an [ApprovedDecision] allows. It is logged, so that monitors can compare
// the log with the HSM's signature count.
type ApprovedSigned struct {
	Signer      string
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // fingerprint of the signing key, 40 upper-case hexadecimal digits
	Signature   Digest // SHA-256 of the signature's binary packet
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (s ApprovedSigned) Check() error {
	if err := CheckName(s.Signer); err != nil {
		return fmt.Errorf("approved signed: signer: %w", err)
	}
	if err := CheckFingerprint(s.Certificate); err != nil {
		return fmt.Errorf("approved signed: %w", err)
	}
	if s.Decision.IsZero() || !isLogIndex(s.LogIndex) || s.Signature.IsZero() {
		return fmt.Errorf("approved signed: %w", malformed("decision, log index or signature missing"))
	}
	return nil
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [ApprovedSigned.Check] does.
func (s ApprovedSigned) Encode() ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	return writeStatement(s.walk)
}

// walk reads or writes s as an in-toto statement in canonical JSON.
func (s *ApprovedSigned) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &s.Certificate)
	canonical.Number(w, `,"logIndex":`, &s.LogIndex)
	w.Hex(`,"signature":`, s.Signature[:])
	canonical.Word(w, `,"signer":`, &s.Signer)
	w.Hex(`},"predicateType":"`+ApprovedSignedType+oneSubject, s.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with the signer's statement key.
func (s ApprovedSigned) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("approved signed", s.Signer, key, s.Encode)
}

// ParseApprovedSigned reads a payload and verifies no signature; [OpenApprovedSigned] does both.
func ParseApprovedSigned(payload []byte) (ApprovedSigned, error) {
	return parseStatement[ApprovedSigned]("approved signed", payload)
}

// OpenApprovedSigned verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenApprovedSigned(e *Envelope, signers Keys) (ApprovedSigned, error) {
	return openStatement("approved signed", e, ParseApprovedSigned, func(s ApprovedSigned) string { return s.Signer }, signers)
}
