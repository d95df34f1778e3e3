package key

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"fmt"
	"io"
)

// Signer returns k as a [crypto.Signer] for one request. The Sign method of crypto.Signer takes no context, so every
// call uses the context that is given here. Make a new Signer for each request, which is cheap.
//
// The result makes only the kind of signature that k makes. For an Ed25519 key the option must be [crypto.Hash](0),
// because OpenPGP signs the digest as the message, and [crypto.SHA512] would mean Ed25519ph. For an RSA key the option
// must be [crypto.SHA512], and PSS is refused. The random source is not used.
func Signer(ctx context.Context, k Key) crypto.Signer {
	return signer{ctx: ctx, key: k}
}

// signer keeps the context in the value, against the usual rule, because that is its whole purpose.
type signer struct {
	ctx context.Context
	key Key
}

// Public implements [crypto.Signer].
func (s signer) Public() crypto.PublicKey { return s.key.Public() }

// Sign implements [crypto.Signer].
func (s signer) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if err := checkOptions(s.key.Public(), opts); err != nil {
		return nil, err
	}
	return s.key.Sign(s.ctx, digest)
}

func checkOptions(public crypto.PublicKey, opts crypto.SignerOpts) error {
	if opts == nil {
		return fmt.Errorf("%w: no signature options", ErrMisconfigured)
	}
	if _, ok := opts.(*rsa.PSSOptions); ok {
		return fmt.Errorf("%w: PSS signature requested, only PKCS#1 v1.5 is deterministic", ErrMisconfigured)
	}
	want := crypto.SHA512
	if _, ok := public.(ed25519.PublicKey); ok {
		want = crypto.Hash(0)
		if o, ok := opts.(*ed25519.Options); ok && o.Context != "" {
			return fmt.Errorf("%w: Ed25519ctx signature requested, OpenPGP uses plain Ed25519", ErrMisconfigured)
		}
	}
	if got := opts.HashFunc(); got != want {
		return fmt.Errorf("%w: signature over hash %d requested, this key signs %d only", ErrMisconfigured, got, want)
	}
	return nil
}

// SHA256Signer is [Signer] for a [SHA256Key]. Its only option is [crypto.SHA256].
func SHA256Signer(ctx context.Context, k SHA256Key) crypto.Signer { return sha256Signer{ctx, k} }

type sha256Signer struct {
	ctx context.Context
	SHA256Key
}

// Sign implements [crypto.Signer].
func (s sha256Signer) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if opts != crypto.SHA256 {
		return nil, fmt.Errorf("%w: this key signs only PKCS#1 v1.5 over SHA-256", ErrMisconfigured)
	}
	return s.SignSHA256(s.ctx, digest)
}
