package attest

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/canonical"
)

// IndexSigned is the signer's statement that the signing device (HSM) made the listed
// signatures for an [IndexDecision]. It is logged, so that monitors can compare the log
// with the HSM's signature count.
type IndexSigned struct {
	Signer      string
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // fingerprint of the signing key, 40 upper-case hexadecimal digits
	Signatures  []IndexSignature
}

// IndexSignature is one signature: its kind and the SHA-256 of its binary packet. An
// [IndexSigned] has at most one of each kind, sorted by kind.
type IndexSignature struct {
	Kind      SignatureKind
	Signature Digest
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (s IndexSigned) Check() error {
	if err := CheckName(s.Signer); err != nil {
		return fmt.Errorf("index signed: signer: %w", err)
	}
	if err := CheckFingerprint(s.Certificate); err != nil {
		return fmt.Errorf("index signed: %w", err)
	}
	if s.Decision.IsZero() || !isLogIndex(s.LogIndex) || len(s.Signatures) == 0 {
		return fmt.Errorf("index signed: %w", malformed("decision, log index or signatures missing"))
	}
	kinds := []SignatureKind{Cleartext, DetachedBinary}
	for i, g := range s.Signatures {
		wellFormed := slices.Contains(kinds, g.Kind) && !g.Signature.IsZero()
		outOfOrder := i > 0 && s.Signatures[i-1].Kind >= g.Kind
		if !wellFormed || outOfOrder {
			return fmt.Errorf("index signed: %w", malformed("signature of kind %q has no digest, is not sorted or is listed twice", clip(string(g.Kind))))
		}
	}
	return nil
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [IndexSigned.Check] does.
func (s IndexSigned) Encode() ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	return writeStatement(s.walk)
}

// walk reads or writes s as an in-toto statement in canonical JSON.
func (s *IndexSigned) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &s.Certificate)
	canonical.Number(w, `,"logIndex":`, &s.LogIndex)
	canonical.List(w, `,"signatures":`, &s.Signatures, func(g *IndexSignature) {
		canonical.Word(w, `{"kind":`, &g.Kind)
		w.Hex(`,"signature":`, g.Signature[:])
		w.Text(`}`)
	})
	canonical.Word(w, `,"signer":`, &s.Signer)
	w.Hex(`},"predicateType":"`+IndexSignedType+oneSubject, s.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with the signer's statement key.
func (s IndexSigned) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("index signed", s.Signer, key, s.Encode)
}

// ParseIndexSigned reads a payload and verifies no signature; [OpenIndexSigned] does both.
func ParseIndexSigned(payload []byte) (IndexSigned, error) {
	return parseStatement[IndexSigned]("index signed", payload)
}

// OpenIndexSigned verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenIndexSigned(e *Envelope, signers Keys) (IndexSigned, error) {
	return openStatement("index signed", e, ParseIndexSigned, func(s IndexSigned) string { return s.Signer }, signers)
}
