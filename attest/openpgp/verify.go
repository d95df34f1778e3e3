package openpgp

import (
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
)

// Verify verifies a binary signature by cert over all bytes of message, and returns the
// signature's contents. It accepts only signatures in the form that this package writes.
// Errors wrap [ErrMalformed], [ErrOtherKey], [ErrNotValidThen], [ErrBadSignature] or the
// error from reading message.
//
// The certificate must be valid at the creation time in the signature. The signer chose
// that time, so rely on the log for a verifiable time.
func Verify(cert *Certificate, signature []byte, message io.Reader) (*Signature, error) {
	s, err := ParseSignature(signature)
	if err != nil {
		return nil, err
	}
	h := sha512.New()
	if _, err := io.Copy(h, message); err != nil {
		return nil, fmt.Errorf("reading the signed bytes: %w", err)
	}
	return s.verify(cert, h)
}

// VerifyState is like [Verify], but takes the internal state of SHA-512 after hashing the
// file instead of the file itself, as [SignState] does. It does not check that the state
// belongs to a particular file.
func VerifyState(cert *Certificate, signature, state []byte) (*Signature, error) {
	return verifyState(cert, DetachedBinary, signature, state)
}

func verifyState(cert *Certificate, kind Kind, signature, state []byte) (*Signature, error) {
	s, err := parseKind(kind, signature)
	if err != nil {
		return nil, err
	}
	h, err := restoreState(state)
	if err != nil {
		return nil, fmt.Errorf("verifying OpenPGP signature: %w", err)
	}
	return s.verify(cert, h)
}

func (s *Signature) verify(cert *Certificate, h hash.Hash) (*Signature, error) {
	if err := s.check(cert, h); err != nil {
		return nil, fmt.Errorf("verifying OpenPGP signature by %s: %w", s.IssuerFingerprint, err)
	}
	return s, nil
}

func (s *Signature) check(cert *Certificate, h hash.Hash) error {
	if s.IssuerFingerprint != cert.Fingerprint() || s.body.id != cert.signing.id {
		return fmt.Errorf("%w, which is %s", ErrOtherKey, cert.Fingerprint())
	}
	if err := cert.checkValidAt(s.Created); err != nil {
		return err
	}
	digest := s.body.finishDigest(h)
	// The signature value does not cover the copy of the digest's first two bytes. Without this check,
	// anybody could turn one valid signature into others.
	if [2]byte(digest) != s.body.digestPrefix {
		return ErrBadSignature
	}
	return cert.signing.verify(digest, s.body.raw)
}
