package keyprogram

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"fmt"
	"sync/atomic"

	"github.com/reprosign/reprosign/signer/key"
)

// The signature schemes, as they are named in the arguments of a key program
// (docs/spec/key-program.md).
const (
	schemeEd25519   = "ed25519"
	schemeRSASHA512 = "rsa-pkcs1-sha512"
	schemeRSASHA256 = "rsa-pkcs1-sha256"
)

// serviceKey is a key in a remote key service, such as Vault. It signs by running the key
// program, the executable that talks to that service. public is the public key that the
// service reported when the key was opened.
type serviceKey struct {
	device *Device
	id     string
	public crypto.PublicKey

	isDeterministic atomic.Bool // checkDeterministic has succeeded
}

// Public implements [key.Key].
func (k *serviceKey) Public() crypto.PublicKey { return k.public }

// Sign implements [key.Key].
func (k *serviceKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	_, isEd25519 := k.public.(ed25519.PublicKey)
	if isEd25519 {
		return k.sign(ctx, schemeEd25519, digest)
	}
	return k.sign(ctx, schemeRSASHA512, digest)
}

func (k *serviceKey) signSHA256(ctx context.Context, digest []byte) ([]byte, error) {
	return k.sign(ctx, schemeRSASHA256, digest)
}

// sign returns a verified signature over digest. Unless ctx has ended, it records the
// success or failure for the device's health check.
func (k *serviceKey) sign(ctx context.Context, scheme string, digest []byte) ([]byte, error) {
	signature, err := k.signAndVerify(ctx, scheme, digest)
	if err == nil && scheme == schemeEd25519 {
		err = k.checkDeterministic(ctx, digest, signature)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	k.device.recordSignature(k, err)
	if err != nil {
		return nil, err
	}
	return signature, nil
}

// signAndVerify runs the program to sign digest, and verifies the signature against
// k.public.
func (k *serviceKey) signAndVerify(ctx context.Context, scheme string, digest []byte) ([]byte, error) {
	signature, err := k.device.program.run(ctx, request{operation: "sign", id: k.id, detail: scheme, input: digest})
	if err != nil {
		return nil, err
	}
	if k.verifies(scheme, digest, signature) {
		return signature, nil
	}
	// The likeliest cause is that somebody has replaced the key in the service.
	public, err := k.device.fetchPublicKey(ctx, k.id)
	if err == nil && !key.SamePublic(public, k.public) {
		return nil, replacedError(k.id)
	}
	return nil, fmt.Errorf("%w: the key program's answer of %d bytes is no %s signature by key %q; "+
		"it must print the bare signature, and must not hash the digest again or use PSS (docs/spec/key-program.md)",
		key.ErrWrongSignature, len(signature), scheme, k.id)
}

func (k *serviceKey) verifies(scheme string, digest, signature []byte) bool {
	if scheme != schemeRSASHA256 {
		return key.Verify(k.public, digest, signature) == nil
	}
	public, isRSA := k.public.(*rsa.PublicKey)
	return isRSA && rsa.VerifyPKCS1v15(public, crypto.SHA256, digest, signature) == nil
}

// checkDeterministic signs digest again with Ed25519, and returns an error unless the
// result equals signature. After one success it does nothing.
//
// With PKCS #1 v1.5, only one signature of a digest verifies. But an Ed25519 signature also
// verifies if the service has used a random nonce. A repeated request would then give users
// a second signature.
func (k *serviceKey) checkDeterministic(ctx context.Context, digest, signature []byte) error {
	if k.isDeterministic.Load() {
		return nil
	}
	again, err := k.signAndVerify(ctx, schemeEd25519, digest)
	if err != nil {
		return err
	}
	if !bytes.Equal(signature, again) {
		return fmt.Errorf("%w: key %q signed one digest in two ways, but signatures must be deterministic; use an RSA key with this service", key.ErrMisconfigured, k.id)
	}
	k.isDeterministic.Store(true)
	return nil
}
