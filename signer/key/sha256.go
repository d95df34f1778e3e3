package key

import (
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"
)

// SHA256Key is an RSA key in a device that signs for Secure Boot, where SHA-512 is not
// accepted everywhere. It is deliberately distinct from [Key], so that neither can be used
// in place of the other. Implementations are safe for concurrent use.
type SHA256Key interface {
	// Public returns the key's public half, an *rsa.PublicKey. The caller must not change it.
	Public() crypto.PublicKey

	// SignSHA256 signs a digest of exactly 32 bytes by PKCS#1 v1.5 with the SHA-256
	// DigestInfo. Otherwise it has the same contract as [Key].Sign.
	SignSHA256(ctx context.Context, digest []byte) ([]byte, error)
}

// SHA256Device is a [Device] that can also sign for Secure Boot.
type SHA256Device interface {
	Device

	// OpenSHA256 is like Open, and also refuses a key that is not RSA. A device does not know what
	// a key is for, so the caller must not sign with one key through both methods.
	OpenSHA256(ctx context.Context, id string) (SHA256Key, error)
}

// OpenSHA256 opens a key of a [SHA256Device]. For another device the error is ErrMisconfigured.
func OpenSHA256(ctx context.Context, d Device, id string) (SHA256Key, error) {
	device, ok := d.(SHA256Device)
	if !ok {
		return nil, fmt.Errorf("%w: this kind of device cannot sign for Secure Boot", ErrMisconfigured)
	}
	return device.OpenSHA256(ctx, id)
}

// NewSHA256Key is a helper for implementations of [SHA256Device]. It returns a key that
// checks the length of each digest, calls sign, and verifies the signature with public. id
// is used only in errors. It returns ErrMisconfigured unless public is an RSA key.
func NewSHA256Key(id string, public crypto.PublicKey, sign func(ctx context.Context, digest []byte) ([]byte, error)) (SHA256Key, error) {
	rsaPublic, ok := public.(*rsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%w: key %q is not an RSA key, which Secure Boot requires; choose another key", ErrMisconfigured, id)
	}
	return &verifiedKey{id, rsaPublic, sign}, nil
}

// SHA256DigestInfo returns the DER-encoded DigestInfo of a SHA-256 digest (RFC 8017,
// section 9.2). It is the input for a device that applies only the PKCS#1 padding.
func SHA256DigestInfo(digest []byte) []byte {
	return append([]byte{0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x01, 0x05, 0x00, 0x04, 0x20}, digest...)
}

// verifiedKey is the [SHA256Key] that [NewSHA256Key] returns.
type verifiedKey struct {
	id     string
	public *rsa.PublicKey
	sign   func(context.Context, []byte) ([]byte, error)
}

// Public implements [SHA256Key].
func (k *verifiedKey) Public() crypto.PublicKey { return k.public }

// SignSHA256 implements [SHA256Key].
func (k *verifiedKey) SignSHA256(ctx context.Context, digest []byte) ([]byte, error) {
	if len(digest) != sha256.Size {
		return nil, fmt.Errorf("%w: digest of %d bytes, expected %d (SHA-256)", ErrMisconfigured, len(digest), sha256.Size)
	}
	signature, err := k.sign(ctx, digest)
	if err != nil {
		return nil, fmt.Errorf("signing with key %q: %w", k.id, err)
	}
	if rsa.VerifyPKCS1v15(k.public, crypto.SHA256, digest, signature) != nil {
		return nil, fmt.Errorf("%w: RSA answer of %d bytes by key %q; take the device out of service until this is understood", ErrWrongSignature, len(signature), k.id)
	}
	return signature, nil
}
