package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// SignatureKind is the form of a signature.
type SignatureKind string

// The kinds of signatures.
const (
	// DetachedBinary is an OpenPGP signature of type 0x00 over a file's bytes.
	DetachedBinary SignatureKind = "detached-binary"
	// Cleartext is an OpenPGP signature of type 0x01 over a file's text, as in apt's
	// InRelease. Only repository indexes have one.
	Cleartext SignatureKind = "cleartext"
	// Authenticode is a PKCS #7 signature over the Authenticode digest of an EFI program.
	Authenticode SignatureKind = "authenticode"
)

// SignatureKindOf returns the kind of the signatures that a certificate makes in a release.
func SignatureKindOf(fingerprint string) SignatureKind {
	if IsX509(fingerprint) {
		return Authenticode
	}
	return DetachedBinary
}

// Signs reports whether the member of a set with this name gets signatures of kind k. Files and rpm
// headers get [DetachedBinary], Authenticode digests get [Authenticode], and relations get none.
func (k SignatureKind) Signs(name string) bool {
	_, d := SplitDerived(name)
	switch k {
	case DetachedBinary:
		return d == "" || d == DeriveRPMHeader
	case Authenticode:
		return d == DeriveAuthenticode
	default:
		return false
	}
}

// SignaturesMade says that the HSM made these signatures after a decision. The signer
// signs it, once for each release and certificate. It is logged, so that monitors can
// compare the log with the number of signatures that the HSM counts.
type SignaturesMade struct {
	Signer      string
	Release     Digest
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // see [CheckFingerprint], or for [Authenticode] see [CheckX509Fingerprint]
	Kind        SignatureKind
	Signatures  []ArtifactSignature // in the order of the artifact set
}

// ArtifactSignature is the signature of one artifact.
type ArtifactSignature struct {
	Artifact  string    // its name
	SHA512    Digest512 // of the artifact
	Signature Digest    // of the binary OpenPGP packet, or of the PKCS #7 structure
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (m SignaturesMade) Check() error {
	if err := CheckName(m.Signer); err != nil {
		return fmt.Errorf("signatures made: signer: %w", err)
	}
	if err := CheckFingerprint(m.Certificate); err != nil && !IsX509(m.Certificate) {
		return fmt.Errorf("signatures made: %w", err)
	}
	namesDecision := !m.Release.IsZero() && !m.Decision.IsZero() && isLogIndex(m.LogIndex)
	if !namesDecision || m.Kind != SignatureKindOf(m.Certificate) {
		return fmt.Errorf("signatures made: %w", malformed("release, decision, log index or kind missing"))
	}
	if err := checkMemberCount("signatures", m.Signatures, func(s ArtifactSignature) string { return s.Artifact }); err != nil {
		return fmt.Errorf("signatures made: %w", err)
	}
	for i, s := range m.Signatures {
		if err := checkMemberName(s.Artifact); err != nil {
			return fmt.Errorf("signatures made: %w", err)
		}
		if !m.Kind.Signs(s.Artifact) {
			return fmt.Errorf("signatures made: %w", malformed("%q gets no signature of kind %s", s.Artifact, m.Kind))
		}
		digestMissing := s.SHA512.IsZero() || s.Signature.IsZero()
		outOfOrder := i > 0 && m.Signatures[i-1].Artifact >= s.Artifact
		if digestMissing || outOfOrder {
			return fmt.Errorf("signatures made: %w", malformed("signature of %q has no digest or is not sorted by name", s.Artifact))
		}
	}
	return nil
}

// isLogIndex reports whether a log entry can have this number.
func isLogIndex(index int64) bool { return index >= 0 && index <= maxSerial }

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
	return sealStatement("signatures made", m.Signer, key, m.Encode)
}

// ParseSignaturesMade reads a payload and verifies no signature; [OpenSignaturesMade] does both.
func ParseSignaturesMade(payload []byte) (SignaturesMade, error) {
	return parseStatement[SignaturesMade]("signatures made", payload)
}

// OpenSignaturesMade verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenSignaturesMade(e *Envelope, signers Keys) (SignaturesMade, error) {
	return openStatement("signatures made", e, ParseSignaturesMade, func(m SignaturesMade) string { return m.Signer }, signers)
}
