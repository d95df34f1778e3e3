package key

import (
	"context"
	"crypto"
)

// SHA256Key is an RSA key in a device that signs for Secure Boot, where SHA-512 is not accepted
// everywhere. It is no [Key], so that neither can be used in the place of the other. Implementations
// are safe for concurrent use.
type SHA256Key interface {
	// Public returns the key's public half, an *rsa.PublicKey. The caller must not change it.
	Public() crypto.PublicKey

	// SignSHA256 signs a digest of exactly 32 bytes by PKCS#1 v1.5 with the SHA-256 DigestInfo. All
	// else is as for [Key].Sign.
	SignSHA256(ctx context.Context, digest []byte) ([]byte, error)
}
