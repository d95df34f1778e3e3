// Package nethsm signs with keys in a Nitrokey NetHSM, over its HTTP API.
//
// The signer uses [Device], with the credentials of a user in the NetHSM's role Operator.
// Call [Open] first, then [Device.Open] for each key. [Admin] administers devices.
//
// # Errors and retries
//
// A Device retries a request that got no response, at most twice. That is safe, because a
// signature changes nothing in the device but its count, and both Ed25519 and RSA keys give
// the same bytes again. If the device responds with an error status, the client returns one
// of the errors of package key.
//
// After status 401, the client lets only one request a minute use the refused passphrase,
// until the device accepts it. After status 429 or 503, the client delays new requests for
// a second.
//
// The client verifies every signature with the public key that it read when it opened the
// key. This also detects firmware 3.0, which wraps an RSA digest a second time.
//
// # Load
//
// The device computes on one core, so the configuration limits the number of requests in
// flight. The client keeps connections open, because a new connection costs more than ten
// Ed25519 signatures. It closes an idle connection before a firewall can drop it.
package nethsm

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/signer/key"
)

const (
	typeJSON  = "application/json"
	typePEM   = "application/x-pem-file"
	typeBytes = "application/octet-stream"
)

// Device is a client of one NetHSM, with one user's permissions.
type Device struct{ client *client }

var _ key.SHA256Device = (*Device)(nil)

// Open validates config and returns a Device. It sends no request. An error wraps
// key.ErrMisconfigured.
func Open(config Config) (*Device, error) {
	if err := config.checkUser(); err != nil {
		return nil, fmt.Errorf("configuring the NetHSM: %w", err)
	}
	c, err := newClient(config)
	if err != nil {
		return nil, err
	}
	return &Device{c}, nil
}

// State returns the device's state: "Operational", "Locked", "Unprovisioned" or "Failed".
// It needs no credentials, so it can be polled while the device is locked.
func (d *Device) State(ctx context.Context) (string, error) { return d.client.state(ctx) }

// Collectors returns the device's metrics, labelled with its host.
func (d *Device) Collectors() []prometheus.Collector { return d.client.metrics.Collectors() }

// Close implements [key.Device].
func (d *Device) Close() error {
	d.client.close()
	return nil
}

// Open implements [key.Device]: it reads the key's type, mechanisms and public half.
func (d *Device) Open(ctx context.Context, id string) (key.Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("opening key %q of the NetHSM at %s: %w", id, d.client.base.Host, err)
	}
	return k, nil
}

// OpenSHA256 implements [key.SHA256Device].
func (d *Device) OpenSHA256(ctx context.Context, id string) (key.SHA256Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("opening key %q of the NetHSM at %s: %w", id, d.client.base.Host, err)
	}
	return key.NewSHA256Key(id, k.public, func(ctx context.Context, digest []byte) ([]byte, error) {
		return k.requestSignature(ctx, key.SHA256DigestInfo(digest))
	})
}

// Signatures implements [key.Device] with the key's "operations" counter. The device keeps
// that number in memory and stores it only from time to time, so a power failure may set it
// back.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	about, err := d.client.describeKey(ctx, id)
	if err != nil {
		return 0, fmt.Errorf("counting the signatures of key %q of the NetHSM at %s: %w", id, d.client.base.Host, err)
	}
	return about.Operations, nil
}

func (d *Device) open(ctx context.Context, id string) (*hsmKey, error) {
	about, err := d.client.describeKey(ctx, id)
	if err != nil {
		return nil, err
	}
	kind, ok := kinds[about.Type]
	if !ok {
		return nil, fmt.Errorf("%w: key of type %q, expected RSA or Curve25519", key.ErrMisconfigured, about.Type)
	}
	if !slices.Contains(about.Mechanisms, kind.mechanism) {
		return nil, fmt.Errorf("%w: key without mechanism %s: generate a key that has this mechanism", key.ErrMisconfigured, kind.mechanism)
	}
	public, err := d.client.publicKey(ctx, id)
	if err != nil {
		return nil, err
	}
	if !kind.fits(public) {
		return nil, fmt.Errorf("%w: key of type %s has a public key of type %T", key.ErrMisconfigured, about.Type, public)
	}
	if err := key.CheckPublic(public); err != nil {
		return nil, err
	}
	return &hsmKey{client: d.client, id: id, kind: kind, public: public}, nil
}

// keyDescription is the device's description of a key. Later firmware may add members.
type keyDescription struct {
	Type         string       `json:"type"`
	Mechanisms   []string     `json:"mechanisms"`
	Operations   uint64       `json:"operations"`
	Restrictions restrictions `json:"restrictions"`
}

// restrictions limits the use of a key to the Operators that have one of its tags. A key
// without tags is unrestricted.
type restrictions struct {
	Tags []string `json:"tags"`
}

func (c *client) describeKey(ctx context.Context, id string) (*keyDescription, error) {
	if err := key.CheckID(id); err != nil {
		return nil, err
	}
	resp, err := c.do(ctx, request{name: "get_key", method: http.MethodGet, path: "keys/" + id, accept: typeJSON, repeat: true})
	if err != nil {
		return nil, err
	}
	return decodeResponse[keyDescription](resp)
}

func (c *client) publicKey(ctx context.Context, id string) (crypto.PublicKey, error) {
	resp, err := c.do(ctx, request{name: "get_public_key", method: http.MethodGet, path: "keys/" + id + "/public.pem", accept: typePEM, repeat: true})
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(resp.body)
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, fmt.Errorf("%w: public key is not in PEM", key.ErrUnavailable)
	}
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: parsing the public key: %w", key.ErrUnavailable, err)
	}
	return public, nil
}

// health is the device's answer to stateRequest.
type health struct {
	State string `json:"state"`
}

var stateRequest = request{name: "get_state", method: http.MethodGet, path: "health/state", accept: typeJSON, public: true, repeat: true}

func (c *client) state(ctx context.Context) (string, error) {
	resp, err := c.do(ctx, stateRequest)
	if err != nil {
		return "", fmt.Errorf("asking for the state of the NetHSM at %s: %w", c.base.Host, err)
	}
	h, err := decodeResponse[health](resp)
	if err != nil {
		return "", fmt.Errorf("asking for the state of the NetHSM at %s: %w", c.base.Host, err)
	}
	return h.State, nil
}

// decodeResponse parses the JSON body of a. If that fails, the device is faulty or another
// server has responded, so the error wraps key.ErrUnavailable.
func decodeResponse[T any](resp *response) (*T, error) {
	value := new(T)
	if err := json.Unmarshal(resp.body, value); err != nil {
		return nil, fmt.Errorf("%w: parsing the device's answer: %w", key.ErrUnavailable, err)
	}
	return value, nil
}

// Mechanism returns the NetHSM's name for the operation that a key of this type must permit
// in order to sign, such as "EdDSA_Signature". It returns "" for a type other than
// Curve25519 and RSA.
func (t KeyType) Mechanism() string { return kinds[string(t)].mechanism }

// KeyInfo describes a key in the device.
type KeyInfo struct {
	Type       KeyType
	Mechanisms []string
	Tags       []string         // if empty, every Operator of the namespace may use the key
	Public     crypto.PublicKey // nil unless the type is Curve25519 or RSA
}

// Key describes a key in the user's namespace. Operators may call it too, even for keys
// that they cannot use.
func (a *Admin) Key(ctx context.Context, id string) (KeyInfo, error) {
	about, err := a.client.describeKey(ctx, id)
	if err != nil {
		return KeyInfo{}, fmt.Errorf("reading key %q: %w", id, err)
	}
	info := KeyInfo{Type: KeyType(about.Type), Mechanisms: about.Mechanisms, Tags: about.Restrictions.Tags}
	if info.Type.Mechanism() == "" {
		return info, nil
	}
	info.Public, err = a.client.publicKey(ctx, id)
	if err != nil {
		return KeyInfo{}, fmt.Errorf("reading key %q: %w", id, err)
	}
	return info, nil
}

// RemoveKeyTag removes a tag from a key. Once a key has no tag, every Operator of the
// namespace may use it. If the key does not have the tag, the error wraps
// key.ErrMisconfigured. Never call it in a namespace with firmware before 3.0, which then
// copies the key out of the namespace.
func (a *Admin) RemoveKeyTag(ctx context.Context, id, tag string) error {
	if err := errors.Join(key.CheckID(id), key.CheckID(tag)); err != nil {
		return fmt.Errorf("removing a tag from a key: %w", err)
	}
	return a.send(ctx, request{name: "remove_key_tag", method: http.MethodDelete, path: "keys/" + id + "/restrictions/tags/" + tag}, nil)
}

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
