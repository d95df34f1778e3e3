package openpgp

import (
	"crypto"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"time"
)

// Errors of signing and verification, for use with errors.Is.
var (
	// ErrOtherKey reports that a key, or the issuer of a signature, is not the signing key
	// of the certificate.
	ErrOtherKey = errors.New("not the signing key of the certificate")
	// ErrNotValidThen reports that the certificate was not yet valid, or had expired, at
	// the creation time of a signature.
	ErrNotValidThen = errors.New("outside the certificate's validity")
)

// Options holds the creation time and notations of a new signature. Derive them from the
// signer's logged decision to sign, not from the clock, so that signing again after a crash
// gives the same bytes.
type Options struct {
	// Created is the creation time in whole seconds. The certificate must be valid then.
	Created time.Time
	// Notations keep the given order. Each name may occur once.
	Notations []Notation
}

// SignState returns a binary signature of kind [DetachedBinary] over a file without reading
// the file. It needs the internal state of SHA-512 after hashing the file ([StateSize]
// bytes), the file's size in bytes and its SHA-512. An OpenPGP signature covers the file
// followed by a trailer, so SignState resumes the hash from that state.
//
// Equal arguments give equal signatures. Errors wrap
//
//   - [ErrBadState] if the state does not match size and digest;
//   - [ErrOtherKey] if key is not the private key of [Certificate.SigningKey];
//   - [ErrMalformed] if o is invalid;
//   - [ErrNotValidThen] if the certificate is not valid at the creation time;
//   - [ErrBadSignature] if the key returned a bad signature;
//   - or the error of the key.
func SignState(cert *Certificate, key crypto.Signer, state []byte, size uint64, digest [sha512.Size]byte, o Options) ([]byte, error) {
	return signKind(cert, key, DetachedBinary, state, size, digest, o)
}

// SignBytes returns a binary signature of kind [DetachedBinary] over data. It returns the same
// errors as [SignState].
func SignBytes(cert *Certificate, key crypto.Signer, data []byte, o Options) ([]byte, error) {
	return signBytes(cert, key, DetachedBinary, data, o)
}

func signBytes(cert *Certificate, key crypto.Signer, kind Kind, data []byte, o Options) ([]byte, error) {
	h := sha512.New()
	h.Write(data)
	state, err := saveState(h)
	if err != nil {
		return nil, fmt.Errorf("hashing: %w", err)
	}
	return signKind(cert, key, kind, state, uint64(len(data)), sha512.Sum512(data), o)
}

func signKind(cert *Certificate, key crypto.Signer, kind Kind, state []byte, size uint64, digest [sha512.Size]byte, o Options) ([]byte, error) {
	signature, err := signState(cert, key, kind, state, size, digest, o)
	if err != nil {
		return nil, fmt.Errorf("signing with certificate %s: %w", cert.Fingerprint(), err)
	}
	return signature, nil
}

func signState(cert *Certificate, key crypto.Signer, kind Kind, state []byte, size uint64, digest [sha512.Size]byte, o Options) ([]byte, error) {
	signing := cert.signing
	if !signing.belongsTo(key) {
		return nil, ErrOtherKey
	}
	created, err := encodeTime(o.Created)
	if err != nil {
		return nil, err
	}
	if err := cert.checkValidAt(o.Created); err != nil {
		return nil, err
	}
	if err := checkNotations(o.Notations); err != nil {
		return nil, err
	}
	h, err := restoreStateOfFile(state, size, digest)
	if err != nil {
		return nil, err
	}
	// This package chooses the signature type, so whoever supplied the state cannot obtain
	// a signature that counts as a certification or a revocation.
	b := body{algorithm: signing.algorithm, kind: kind.typeOctet(), hash: hashSHA512}
	b.hashed = appendHashed(nil, created, signing.fingerprint, o.Notations)
	if err := b.sign(signing, key, h); err != nil {
		return nil, err
	}
	signature := appendPacket(nil, tagSignature, b.encode())
	if err := selfVerify(cert, kind, signature, state, size, digest); err != nil {
		return nil, fmt.Errorf("checking the signature that the key returned: %w", err)
	}
	return signature, nil
}

// sign finishes the digest in h, signs it with key, and stores the result in b. h must
// already have hashed the signed data.
func (b *body) sign(p publicKey, key crypto.Signer, h hash.Hash) error {
	digest := b.finishDigest(h)
	copy(b.digestPrefix[:], digest)
	raw, err := p.sign(key, digest)
	b.raw = raw
	return err
}

// selfVerify parses and verifies the finished signature with two implementations. Each one restores
// the hash from the state again, so that a fault during signing cannot also spoil the verification.
func selfVerify(cert *Certificate, kind Kind, signature, state []byte, size uint64, digest [sha512.Size]byte) error {
	if _, err := verifyState(cert, kind, signature, state); err != nil {
		return err
	}
	h, err := restoreStateOfFile(state, size, digest)
	if err != nil {
		return err
	}
	if err := verifyWithGoCrypto(cert.signing, signature, h); err != nil {
		return fmt.Errorf("second verification: %w: %w", ErrBadSignature, err)
	}
	return nil
}
