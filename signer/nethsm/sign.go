package nethsm

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

// kind describes how the NetHSM signs with one type of key, Ed25519 or RSA.
type kind struct {
	// mode is the signature scheme that a request names.
	mode string
	// mechanism is the operation that the key must permit.
	mechanism string
	prefix    []byte // precedes the digest in the message that is sent
	// fits reports whether a public key is of this type.
	fits func(crypto.PublicKey) bool
}

// kinds is indexed by the NetHSM's name for the type of key.
var kinds = map[string]kind{
	"Curve25519": {
		mode: "EdDSA", mechanism: "EdDSA_Signature",
		fits: func(public crypto.PublicKey) bool { _, ok := public.(ed25519.PublicKey); return ok },
	},
	"RSA": {
		mode: "PKCS1", mechanism: "RSA_Signature_PKCS1",
		// The device only pads the message, so the client must add the DigestInfo of SHA-512 (RFC 8017, section 9.2).
		prefix: []byte{0x30, 0x51, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x03, 0x05, 0x00, 0x04, 0x40},
		fits:   func(public crypto.PublicKey) bool { _, ok := public.(*rsa.PublicKey); return ok },
	},
}

// hsmKey is one key in the device.
type hsmKey struct {
	client *client
	id     string
	kind   kind
	public crypto.PublicKey
}

// Public implements [key.Key].
func (k *hsmKey) Public() crypto.PublicKey { return k.public }

// Sign implements [key.Key].
func (k *hsmKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	signature, err := k.sign(ctx, digest)
	if err != nil {
		return nil, fmt.Errorf("signing with key %q of the NetHSM at %s: %w", k.id, k.client.base.Host, err)
	}
	return signature, nil
}

func (k *hsmKey) sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	signature, err := k.requestSignature(ctx, slices.Concat(k.kind.prefix, digest))
	if err != nil {
		return nil, err
	}
	if err := key.Verify(k.public, digest, signature); err != nil {
		return nil, fmt.Errorf("%w: take the device out of service until this is understood (RSA: firmware 3.0 wraps the digest twice)", err)
	}
	return signature, nil
}

// requestSignature returns the device's signature over a message. The caller verifies it.
func (k *hsmKey) requestSignature(ctx context.Context, message []byte) ([]byte, error) {
	body, err := json.Marshal(struct {
		Mode    string `json:"mode"`
		Message []byte `json:"message"`
	}{k.kind.mode, message})
	if err != nil {
		return nil, fmt.Errorf("%w: encoding the request: %w", key.ErrMisconfigured, err)
	}
	r := request{
		name: "sign", method: http.MethodPost, path: "keys/" + k.id + "/sign",
		body: body, contentType: typeJSON, accept: typeJSON, repeat: true,
	}
	if attempt := k.client.config.Attempt; attempt != nil {
		r.beforeSend = func() error { return attempt(k.id) }
	}
	response, err := k.client.do(ctx, r)
	if err != nil {
		return nil, err
	}
	decoded, err := decodeResponse[struct {
		Signature string `json:"signature"`
	}](response)
	if err != nil {
		return nil, err
	}
	// The device's base64 may set unused bits, which a strict decoder would refuse. A lenient decoder is safe here,
	// because the caller verifies the signature.
	signature, err := base64.StdEncoding.DecodeString(decoded.Signature)
	if err != nil {
		return nil, fmt.Errorf("%w: the answer is not base64", key.ErrWrongSignature)
	}
	return signature, nil
}
