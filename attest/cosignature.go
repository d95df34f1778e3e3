package attest

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	"filippo.io/mldsa"
)

// The algorithms of witness keys, numbered by their signed-note types in C2SP
// tlog-cosignature. A witness is a party that checks that the log only grows, and then
// cosigns the log's checkpoint (its size and root hash) together with a timestamp.
//
// [VerifierKey.Verify] and [SigningKey.Sign] always fail with a witness key, so it cannot
// sign votes.
const (
	Cosignature Algorithm = 0x04 // Ed25519
	// CosignatureMLDSA44 is ML-DSA-44, a post-quantum algorithm.
	CosignatureMLDSA44 Algorithm = 0x06
)

// Cosigns reports whether a is an algorithm of witness keys.
func (a Algorithm) Cosigns() bool { return a == Cosignature || a == CosignatureMLDSA44 }

// timeSize is the length in bytes of the timestamp that begins a cosignature. The timestamp
// is in Unix seconds, big-endian.
const timeSize = 8

// NewCosignatureKey returns the verifier key of a witness with an Ed25519 key.
func NewCosignatureKey(name string, public ed25519.PublicKey) (VerifierKey, error) {
	k, err := NewVerifierKey(name, public)
	if err != nil {
		return VerifierKey{}, err
	}
	k.alg = Cosignature
	return k, nil
}

// NewMLDSA44CosignatureKey returns the verifier key of a witness with an ML-DSA-44 key.
func NewMLDSA44CosignatureKey(name string, public *mldsa.PublicKey) (VerifierKey, error) {
	if err := checkKeyName(name); err != nil {
		return VerifierKey{}, err
	}
	if public.Parameters() != mldsa.MLDSA44() {
		return VerifierKey{}, malformed("%v key, expected ML-DSA-44", public.Parameters())
	}
	return VerifierKey{name: name, alg: CosignatureMLDSA44, raw: string(public.Bytes()), ml: public}, nil
}

// NewCosigningKey returns the signing key of a witness. signer must have an Ed25519 or
// ML-DSA-44 key.
func NewCosigningKey(name string, signer crypto.Signer) (SigningKey, error) {
	var k VerifierKey
	var err error
	switch public := signer.Public().(type) {
	case ed25519.PublicKey:
		k, err = NewCosignatureKey(name, public)
	case *mldsa.PublicKey:
		k, err = NewMLDSA44CosignatureKey(name, public)
	default:
		err = malformed("witness key type %T, expected Ed25519 or ML-DSA-44", public)
	}
	if err != nil {
		return SigningKey{}, err
	}
	return SigningKey{VerifierKey: k, signer: signer}, nil
}

// Cosign signs a checkpoint as a witness. The cosignature states that the witness knew no
// larger tree of the log at the time at. text is the checkpoint's note text with its final
// newline. The result begins with at, in Unix seconds as 8 big-endian bytes.
//
// Store the checkpoint durably before calling Cosign. A witness that loses its record of a
// cosigned checkpoint might cosign a conflicting history of the log.
func (k SigningKey) Cosign(text []byte, at Time) ([]byte, error) {
	if !k.alg.Cosigns() {
		return nil, fmt.Errorf("cosigning: key of %q is %v, but must be a witness key", k.name, k.alg)
	}
	if err := checkCosignatureTime(at); err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	message, err := k.cosignedMessage(text, at)
	if err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	signature, err := k.signer.Sign(nil, message, crypto.Hash(0))
	if err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	cosignature := append(binary.BigEndian.AppendUint64(nil, uint64(at)), signature...)
	if _, err := k.VerifyCosignature(text, cosignature); err != nil {
		return nil, fmt.Errorf("checking own cosignature: %w", err)
	}
	return cosignature, nil
}

// VerifyCosignature verifies a cosignature that [SigningKey.Cosign] made over text, and
// returns its timestamp. Errors wrap [ErrBadSignature] or [ErrMalformed].
func (k VerifierKey) VerifyCosignature(text, cosignature []byte) (Time, error) {
	if !k.alg.Cosigns() {
		return 0, fmt.Errorf("%w: key of %q is %v, but must be a witness key", ErrBadSignature, k.name, k.alg)
	}
	size := timeSize + ed25519.SignatureSize
	if k.alg == CosignatureMLDSA44 {
		size = timeSize + mldsa.MLDSA44SignatureSize
	}
	if len(cosignature) != size {
		return 0, malformed("cosignature of %q has %d bytes, expected %d", k.name, len(cosignature), size)
	}
	seconds := binary.BigEndian.Uint64(cosignature)
	if seconds > uint64(latestTime) {
		return 0, malformed("cosignature of %q: time %d is after the year 9999", k.name, seconds)
	}
	at := Time(seconds)
	if err := checkCosignatureTime(at); err != nil {
		return 0, malformed("cosignature of %q: %w", k.name, err)
	}
	message, err := k.cosignedMessage(text, at)
	if err != nil {
		return 0, fmt.Errorf("cosignature of %q: %w", k.name, err)
	}
	if !k.verifyCosigned(message, cosignature[timeSize:]) {
		return 0, fmt.Errorf("%w: not a cosignature of %q", ErrBadSignature, k.name)
	}
	return at, nil
}

func (k VerifierKey) verifyCosigned(message, signature []byte) bool {
	if k.alg == CosignatureMLDSA44 {
		return mldsa.Verify(k.ml, message, signature, nil) == nil
	}
	return ed25519.Verify(ed25519.PublicKey(k.raw), message, signature)
}

// cosignedMessage returns the bytes that the witness signs for a checkpoint. With Ed25519 they do not
// contain the witness's name, so two witnesses must never share a key.
func (k VerifierKey) cosignedMessage(text []byte, at Time) ([]byte, error) {
	if k.alg == CosignatureMLDSA44 {
		return cosignedTree(k.name, text, at)
	}
	return fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", int64(at), text), nil
}

// cosignedTree returns the cosigned_message of C2SP tlog-cosignature for the whole tree of a
// checkpoint. The message covers only the checkpoint's first three lines: origin, size and root.
func cosignedTree(witness string, text []byte, at Time) ([]byte, error) {
	lines := bytes.SplitN(text, []byte("\n"), 4)
	if len(lines) != 4 || len(lines[0]) == 0 || len(lines[0]) > math.MaxUint8 {
		return nil, malformed("checkpoint without origin, size and root, or with an origin of more than %d bytes", math.MaxUint8)
	}
	size, err := strconv.ParseUint(string(lines[1]), 10, 63)
	if err != nil || strconv.FormatUint(size, 10) != string(lines[1]) {
		return nil, malformed("tree size %.20q", lines[1])
	}
	root, err := base64.StdEncoding.Strict().DecodeString(string(lines[2]))
	if err != nil || len(root) != sha256.Size {
		return nil, malformed("root hash %.50q", lines[2])
	}
	b := []byte("subtree/v1\n\x00")
	b = append(b, byte(len(witness))) // checkKeyName has limited the name to MaxText bytes
	b = append(b, witness...)
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = append(b, byte(len(lines[0])))
	b = append(b, lines[0]...)
	b = binary.BigEndian.AppendUint64(b, 0) // the subtree begins at the first leaf
	b = binary.BigEndian.AppendUint64(b, size)
	return append(b, root...), nil
}

// checkCosignatureTime rejects a time outside the years 1970 to 9999. It also rejects zero,
// which marks other kinds of cosignatures that make no statement about time.
func checkCosignatureTime(at Time) error {
	if at <= 0 || at > latestTime {
		return errors.New("time is outside the years 1970 to 9999")
	}
	return nil
}
