package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// SignatureKind is the kind of an OpenPGP signature.
type SignatureKind string

// The kinds of signatures.
const (
	// DetachedBinary is an OpenPGP signature of type 0x00 over a file's bytes.
	DetachedBinary SignatureKind = "detached-binary"
	// Cleartext is an OpenPGP signature of type 0x01 over a file's text, as in apt's
	// InRelease. Only repository indexes have one.
	Cleartext SignatureKind = "cleartext"
)

// SignaturesMade says that the HSM made these signatures after a decision. The signer
// signs it, once for each release and certificate. It is logged, so that monitors can
// compare the log with the number of signatures that the HSM counts.
type SignaturesMade struct {
	Signer      string
	Release     Digest
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // fingerprint of the signing key, 40 upper-case hexadecimal digits
	Kind        SignatureKind
	Signatures  []ArtifactSignature // in the order of the artifact set
}

// ArtifactSignature is the signature of one artifact.
type ArtifactSignature struct {
	Artifact  string    // its name
	SHA512    Digest512 // of the artifact
	Signature Digest    // of the binary signature packet
}

const fingerprintSize = 40

// CheckFingerprint returns an error unless s is the fingerprint of an OpenPGP key of
// version 4: 40 hexadecimal digits in upper case.
func CheckFingerprint(s string) error {
	if len(s) != fingerprintSize {
		return malformed("fingerprint of %d characters, expected %d", len(s), fingerprintSize)
	}
	for i := range len(s) {
		if c := s[i]; !(c >= '0' && c <= '9' || c >= 'A' && c <= 'F') {
			return malformed("fingerprint %q is not upper-case hexadecimal", s)
		}
	}
	return nil
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (m SignaturesMade) Check() error {
	if err := CheckName(m.Signer); err != nil {
		return fmt.Errorf("signatures made: signer: %w", err)
	}
	if err := CheckFingerprint(m.Certificate); err != nil {
		return fmt.Errorf("signatures made: %w", err)
	}
	if m.Release.IsZero() || m.Decision.IsZero() || m.LogIndex < 0 || m.LogIndex > maxSerial || m.Kind != DetachedBinary {
		return fmt.Errorf("signatures made: %w", malformed("release, decision, log index or kind missing"))
	}
	if len(m.Signatures) == 0 || len(m.Signatures) > MaxArtifacts {
		return fmt.Errorf("signatures made: %w", malformed("%d signatures, 1 to %d allowed", len(m.Signatures), MaxArtifacts))
	}
	for i, s := range m.Signatures {
		if err := CheckArtifactName(s.Artifact); err != nil {
			return fmt.Errorf("signatures made: %w", err)
		}
		if s.SHA512.IsZero() || s.Signature.IsZero() || i > 0 && m.Signatures[i-1].Artifact >= s.Artifact {
			return fmt.Errorf("signatures made: %w", malformed("signature of %q has no digest or is not sorted by name", s.Artifact))
		}
	}
	return nil
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [SignaturesMade.Check] does.
func (m SignaturesMade) Encode() ([]byte, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	return writeStatement(m.walk)
}

func (m *SignaturesMade) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &m.Certificate)
	canonical.Word(w, `,"kind":`, &m.Kind)
	canonical.Number(w, `,"logIndex":`, &m.LogIndex)
	w.Hex(`,"release":`, m.Release[:])
	canonical.List(w, `,"signatures":`, &m.Signatures, func(s *ArtifactSignature) {
		canonical.Word(w, `{"artifact":`, &s.Artifact)
		w.Hex(`,"artifactSHA512":`, s.SHA512[:])
		w.Hex(`,"signature":`, s.Signature[:])
		w.Text(`}`)
	})
	canonical.Word(w, `,"signer":`, &m.Signer)
	w.Hex(`},"predicateType":"`+SignaturesMadeType+oneSubject, m.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with a statement key.
func (m SignaturesMade) Seal(key SigningKey) (*Envelope, error) {
	return seal("signatures made", m.Signer, key, m.Encode)
}

// ParseSignaturesMade reads a payload and verifies no signature; [OpenSignaturesMade] does both.
func ParseSignaturesMade(payload []byte) (SignaturesMade, error) {
	return parse[SignaturesMade]("signatures made", payload)
}

// OpenSignaturesMade verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenSignaturesMade(e *Envelope, signers Keys) (SignaturesMade, error) {
	return open("signatures made", e, ParseSignaturesMade, func(m SignaturesMade) string { return m.Signer }, signers)
}
