// Package key is the interface between the signer and the devices that hold its keys.
//
// The signer opens a device once, and then opens each key in it by its id. A key makes one
// kind of signature, over one size of digest: a [Key] signs for OpenPGP, and a [SHA256Key]
// for Secure Boot.
//
// Get a [Device] from a package such as nethsm or softkey first. Then call its Open, and
// Sign of the [Key].
//
// The package supports only Ed25519, and RSA with PKCS#1 v1.5 (docs/design/invariants.md,
// 3). Both are deterministic, so signing the same digest twice gives the same bytes, and a
// request may be repeated after a crash. ECDSA and PSS would give different bytes each
// time.
//
// Errors are of a few kinds, such as [ErrUnavailable] and [ErrLocked]. The kind tells the
// caller whether to wait, alert or stop. Package keytest is the conformance suite for
// devices.
package key

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha512"
	"fmt"
)

const (
	// DigestSize is the length in bytes of what a [Key] signs: the SHA-512 digest of an
	// OpenPGP v4 signature. Anything longer or shorter is refused, even by an Ed25519 key,
	// which could otherwise sign a message of any length.
	DigestSize = sha512.Size

	// MinRSABits is the shortest modulus of an RSA key. No verifier should have to trust a shorter key. The rules for
	// certificates can require more, as they do for a new OpenPGP key (4096).
	MinRSABits = 2048

	// MaxRSABits is the longest modulus of an RSA key, and the largest a NetHSM holds.
	MaxRSABits = 8192
)

// Key is one private key in a device. Implementations are safe for concurrent use.
type Key interface {
	// Public returns the key's public half, an ed25519.PublicKey or *rsa.PublicKey, as read when the key was opened.
	// The caller must not change it.
	Public() crypto.PublicKey

	// Sign signs a digest of exactly [DigestSize] bytes. For Ed25519 the digest is the
	// message (OpenPGP algorithm 22), and the result is the 64 bytes R‖S. For RSA the
	// result is the big-endian PKCS#1 v1.5 signature with the SHA-512 DigestInfo, as long
	// as the modulus. The same digest must give the same bytes each time.
	//
	// Sign must verify the signature with Public. If it does not verify, Sign returns
	// ErrWrongSignature and no signature. Sign may send more than one request to the
	// device, but changes nothing in the device except its count of signatures.
	Sign(ctx context.Context, digest []byte) ([]byte, error)
}

// Device opens keys and reports the device's own count of signatures. Implementations are safe for concurrent use.
type Device interface {
	// Open finds the key id and reads its public half. It returns ErrMisconfigured if the
	// key does not exist, may not sign, or is of an unsupported kind.
	Open(ctx context.Context, id string) (Key, error)

	// Signatures returns the device's own count of the key's signatures. The signer does
	// not control this number, so monitors can compare it with the log
	// (docs/design/invariants.md, 11). It includes signatures whose response was lost. It
	// never decreases while the device keeps its state.
	//
	// Signatures is also the signer's health check. It must not make a signature. A device
	// with a count must be queried on every call. A device without a count may reuse a
	// recent result, and returns ErrNoCount if it has responded, holds the key, and knows
	// of nothing that prevents signing.
	Signatures(ctx context.Context, id string) (count uint64, err error)

	// Close releases the device's connections. Later calls, on the device or on keys that
	// it opened, return ErrClosed. Close may be called twice.
	Close() error
}

// CheckPublic refuses public keys that are neither Ed25519 nor RSA of [MinRSABits] to [MaxRSABits]. The error is
// ErrMisconfigured.
func CheckPublic(public crypto.PublicKey) error {
	switch public := public.(type) {
	case ed25519.PublicKey:
		if len(public) != ed25519.PublicKeySize {
			return fmt.Errorf("%w: Ed25519 public key of %d bytes", ErrMisconfigured, len(public))
		}
		return nil
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < MinRSABits || bits > MaxRSABits {
			return fmt.Errorf("%w: RSA key of %d bits, expected %d to %d: create another key", ErrMisconfigured, bits, MinRSABits, MaxRSABits)
		}
		return nil
	default:
		return fmt.Errorf("%w: public key of type %T, expected Ed25519 or RSA", ErrMisconfigured, public)
	}
}

// SamePublic reports whether a and b are the same public key. Nil equals nothing.
func SamePublic(a, b crypto.PublicKey) bool {
	comparer, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparer.Equal(b)
}

// CheckDigest refuses digests that are not [DigestSize] bytes long. The error is ErrMisconfigured.
func CheckDigest(digest []byte) error {
	if len(digest) != DigestSize {
		return fmt.Errorf("%w: digest of %d bytes, expected %d (SHA-512)", ErrMisconfigured, len(digest), DigestSize)
	}
	return nil
}

// Verify checks a signature exactly as [Key].Sign makes it. The error wraps
// ErrWrongSignature. It names neither the digest nor the signature, because a release's
// digests are secret until its decision is logged.
func Verify(public crypto.PublicKey, digest, signature []byte) error {
	switch public := public.(type) {
	case ed25519.PublicKey:
		if ed25519.Verify(public, digest, signature) {
			return nil
		}
		return fmt.Errorf("%w: Ed25519 answer of %d bytes", ErrWrongSignature, len(signature))
	case *rsa.PublicKey:
		if err := rsa.VerifyPKCS1v15(public, crypto.SHA512, digest, signature); err != nil {
			return fmt.Errorf("%w: RSA answer of %d bytes", ErrWrongSignature, len(signature))
		}
		return nil
	default:
		return fmt.Errorf("%w: public key of type %T", ErrWrongSignature, public)
	}
}
