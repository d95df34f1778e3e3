package openpgp

import (
	"bytes"
	"crypto"
	"crypto/sha512"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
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

// A state is Go's encoding of an unfinished SHA-512. It lets [SignState] sign a file
// without having the file. It consists of the magic "sha\x07", eight chaining words, a
// buffer of one block whose unused part is zero, and the byte count. A test compares this
// encoding with a golden file, in case Go changes it.
const (
	// StateSize is the length of a state in bytes.
	StateSize = 204

	stateCount = StateSize - 8 // offset of the byte count

	// maxStateCount is the largest byte count. Go's SHA-512 keeps 64 bits of the number of bits, so
	// a state with a larger count would finish to the digest of a shorter file.
	maxStateCount = 1<<61 - 1
)

// ErrBadState reports that a SHA-512 state is damaged or belongs to another file.
var ErrBadState = errors.New("bad SHA-512 state")

func badState(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrBadState, fmt.Errorf(format, args...))
}

// restoreStateOfFile restores a state only if it has hashed exactly size bytes and gives
// exactly digest. This is the last check before the key signs, so it does not rely on
// earlier checks by other packages.
func restoreStateOfFile(state []byte, size uint64, digest [sha512.Size]byte) (hash.Hash, error) {
	h, err := restoreState(state)
	if err != nil {
		return nil, err
	}
	if counted := binary.BigEndian.Uint64(state[stateCount:]); counted != size {
		return nil, badState("it was made from %d bytes, but the file has %d", counted, size)
	}
	if !bytes.Equal(h.Sum(nil), digest[:]) {
		return nil, badState("it does not give the SHA-512 of the file")
	}
	return h, nil
}

// restoreState returns the hash that state encodes. It accepts only encodings that Go
// writes. UnmarshalBinary checks the magic, but accepts any bytes in the unused part of the
// buffer. Encoding the state again reveals such bytes.
func restoreState(state []byte) (hash.Hash, error) {
	if len(state) != StateSize {
		return nil, badState("%d bytes, %d expected", len(state), StateSize)
	}
	if counted := binary.BigEndian.Uint64(state[stateCount:]); counted > maxStateCount {
		return nil, badState("it was made from %d bytes, more than a file can have", counted)
	}
	h := sha512.New()
	u, ok := h.(encoding.BinaryUnmarshaler)
	if !ok {
		return nil, badState("this SHA-512 implementation cannot read a state")
	}
	if err := u.UnmarshalBinary(state); err != nil {
		return nil, badState("restoring it: %w", err)
	}
	reencoded, err := saveState(h)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(reencoded, state) {
		return nil, badState("not in the form that Go writes")
	}
	return h, nil
}

func saveState(h hash.Hash) ([]byte, error) {
	m, ok := h.(encoding.BinaryMarshaler)
	if !ok {
		return nil, badState("this SHA-512 implementation cannot write a state")
	}
	return m.MarshalBinary()
}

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

// toGoCrypto returns p as a key of the library go-crypto. This package has its own OpenPGP
// encoder and parser, and uses go-crypto as an independent implementation (the "second
// reader" in errors) to verify self-signatures and to check the signatures that it makes.
func (p publicKey) toGoCrypto() (*pgp.PublicKey, error) {
	return parseWithGoCrypto[*pgp.PublicKey](appendPacket(nil, tagPublicKey, p.body))
}

// toGoCryptoPair returns the key p and the packet signature as go-crypto values.
func toGoCryptoPair(p publicKey, signature []byte) (*pgp.PublicKey, *pgp.Signature, error) {
	key, err := p.toGoCrypto()
	if err != nil {
		return nil, nil, err
	}
	s, err := parseWithGoCrypto[*pgp.Signature](signature)
	return key, s, err
}

// verifyWithGoCrypto verifies a signature packet with go-crypto. h must already have hashed the signed data.
func verifyWithGoCrypto(p publicKey, signature []byte, h hash.Hash) error {
	key, s, err := toGoCryptoPair(p, signature)
	if err != nil {
		return err
	}
	return key.VerifySignature(h, s)
}

func parseWithGoCrypto[T pgp.Packet](raw []byte) (T, error) {
	var none T
	p, err := pgp.Read(bytes.NewReader(raw))
	if err != nil {
		return none, malformed("second reader: %w", err)
	}
	typed, ok := p.(T)
	if !ok {
		return none, malformed("second reader: packet is a %T", p)
	}
	return typed, nil
}
