package pkcs11

import (
	"context"
	"crypto"
	"crypto/rsa"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/signer/key"
)

// sha512DigestInfo precedes the digest in an RSA signature (RFC 8017, section 9.2).
var sha512DigestInfo = []byte{0x30, 0x51, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x03, 0x05, 0x00, 0x04, 0x40}

// tokenKey is a key in the token. It stores the label and not a handle, because handles end
// with their session.
type tokenKey struct {
	device *Device
	label  string
	public crypto.PublicKey
}

// Public implements [key.Key].
func (k *tokenKey) Public() crypto.PublicKey { return k.public }

// Sign implements [key.Key].
func (k *tokenKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	// Copy the digest, because the signing goroutine can outlast this call.
	mechanism, message := uint(ckmEdDSA), slices.Clone(digest)
	if _, ok := k.public.(*rsa.PublicKey); ok {
		mechanism, message = ckmRSAPKCS, slices.Concat(sha512DigestInfo, digest)
	}
	signature, err := k.requestSignature(ctx, mechanism, message)
	if err != nil {
		return nil, err
	}
	if err := key.Verify(k.public, digest, signature); err != nil {
		return nil, fmt.Errorf("key %q: %w", k.label, err)
	}
	return signature, nil
}

// requestSignature returns the token's signature over a message. The caller verifies it.
func (k *tokenKey) requestSignature(ctx context.Context, mechanism uint, message []byte) ([]byte, error) {
	return runInSession(ctx, k.device, false, func(ctx context.Context, s *session) ([]byte, error) {
		return k.sign(ctx, s, mechanism, message)
	})
}

func (k *tokenKey) sign(ctx context.Context, s *session, mechanism uint, message []byte) ([]byte, error) {
	o, err := s.findKey(ctx, k.label)
	if err != nil {
		return nil, err
	}
	if !key.SamePublic(k.public, o.public) {
		return nil, fmt.Errorf("%w: token %q now has another key with the label %q; connect the right token", key.ErrMisconfigured, s.token.Label, k.label)
	}
	doing := fmt.Sprintf("signing with key %q", k.label)
	if _, err := s.call(ctx, doing, cryptoki.Request{Call: cryptoki.BeginSign, Object: o.handle, Mechanism: mechanism}); err != nil {
		return nil, err
	}
	if o.alwaysAuthenticate {
		// Reload the token's flags, because another program may have used up PIN tries
		// since the session began.
		s.token, err = s.findToken(ctx, k.device.config.URI)
		if err == nil {
			err = k.device.login(ctx, s, ckuContextSpecific, k.device.signaturePIN)
		}
		if err != nil {
			return nil, err
		}
	}
	a, err := s.call(ctx, doing, cryptoki.Request{Call: cryptoki.Sign, Data: message})
	return a.Data, s.adviseOnModule(err)
}
