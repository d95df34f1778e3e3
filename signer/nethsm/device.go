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
	"crypto/x509"
	"encoding/pem"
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
