// Package keyprogram implements [key.Device] with a key program: an external program,
// chosen by the signer's operator, that signs through a key service such as Vault or AWS
// KMS. docs/spec/key-program.md specifies the protocol, whose operations are public-key,
// sign, create and import.
//
// The device starts the program anew for each request to the service, so the signer links
// no service's client and has no connection or login that could go stale. It does not trust
// the program: it limits its running time and output, and verifies each signature.
package keyprogram

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/signer/key"
)

// newKeyTimeout is how long the device waits for a newly created or imported key to become
// visible in the service.
const newKeyTimeout = time.Minute

// ErrNoKey indicates that the service has no key with the requested ID. The device's errors
// that match it also match [key.ErrMisconfigured].
var ErrNoKey = errors.New("no such key")

// Device signs by running a key program. It is safe for concurrent use.
type Device struct {
	program *program
	fetches singleflight.Group // running public-key requests, by key ID

	mu           sync.Mutex
	opened       map[string]crypto.PublicKey // the public key at the time of the last Open, by key ID
	publicKeys   map[string]cacheEntry       // cached results of public-key, by key ID
	signFailures map[string]cacheEntry       // the last signing failure, by key ID or [wholeService]
}

var _ key.SHA256Device = (*Device)(nil)

// Open returns a device for the key program in command. It checks that the program is
// installed, but does not run it, because the service may be down. secret returns the
// credential, such as a token, that is passed to the program. The device calls it before
// each run, so that the operator can replace the credential while the signer runs.
func Open(command string, secret func() ([]byte, error)) (*Device, error) {
	words, err := ParseCommand(command)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrMisconfigured, err)
	}
	return &Device{
		program:      newProgram(words, secret),
		opened:       map[string]crypto.PublicKey{},
		publicKeys:   map[string]cacheEntry{},
		signFailures: map[string]cacheEntry{},
	}, nil
}

// Open implements [key.Device].
func (d *Device) Open(ctx context.Context, id string) (key.Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, err
	}
	return k, nil
}

// OpenSHA256 implements [key.SHA256Device].
func (d *Device) OpenSHA256(ctx context.Context, id string) (key.SHA256Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, err
	}
	return key.NewSHA256Key(id, k.public, k.signSHA256)
}

func (d *Device) open(ctx context.Context, id string) (*serviceKey, error) {
	public, err := d.recentPublicKey(ctx, id)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.opened[id] = public
	return &serviceKey{device: d, id: id, public: public}, nil
}

// fetchPublicKey runs the program to get the public key for id, bypassing the cache.
func (d *Device) fetchPublicKey(ctx context.Context, id string) (crypto.PublicKey, error) {
	output, err := d.program.run(ctx, request{operation: "public-key", id: id})
	if err != nil {
		return nil, err
	}
	public, err := parsePublicKey(output)
	if err != nil {
		return nil, fmt.Errorf("key %q: %w", id, err)
	}
	return public, nil
}

// parsePublicKey reads the output of public-key, which has at most [maxOutput] bytes.
func parsePublicKey(output []byte) (crypto.PublicKey, error) {
	block, rest := pem.Decode(output)
	second, _ := pem.Decode(rest)
	if block == nil || block.Type != "PUBLIC KEY" || second != nil {
		return nil, fmt.Errorf("%w: the key program must print exactly one PEM block of the type PUBLIC KEY (docs/spec/key-program.md)", key.ErrMisconfigured)
	}
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: the key program printed a damaged public key: %w", key.ErrMisconfigured, err)
	}
	if err := key.CheckPublic(public); err != nil {
		return nil, fmt.Errorf("%w; signatures must be deterministic, so use an Ed25519 or RSA key", err)
	}
	return public, nil
}

// Create creates a key in the service. keyType is ed25519, rsa2048 or rsa4096.
func (d *Device) Create(ctx context.Context, id, keyType string) error {
	return d.addKey(ctx, request{operation: "create", id: id, detail: keyType, timeout: createTimeout})
}

// Import uploads a private key to the service. It returns an error if the service already
// has a key with this ID.
func (d *Device) Import(ctx context.Context, id string, private crypto.Signer) error {
	_, err := d.fetchPublicKey(ctx, id)
	if err == nil {
		return fmt.Errorf("%w: the service has a key %q already; choose another name", key.ErrMisconfigured, id)
	}
	if !errors.Is(err, ErrNoKey) {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return fmt.Errorf("%w: encoding key %q: %w", key.ErrMisconfigured, id, err)
	}
	defer clear(der)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	defer clear(text)
	return d.addKey(ctx, request{operation: "import", id: id, input: text, timeout: createTimeout})
}

// addKey runs the create or import request r, and waits until the new key is visible. In a
// cluster, the server that handles a read may lag behind the server that stored the key.
func (d *Device) addKey(ctx context.Context, r request) error {
	d.dropPublicKey(r.id)
	if _, err := d.program.run(ctx, r); err != nil {
		return err
	}
	deadline := time.Now().Add(newKeyTimeout)
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: 5 * time.Second}
	for time.Now().Before(deadline) {
		latest := d.awaitFetch(ctx, r.id)
		if !errors.Is(latest.err, ErrNoKey) {
			return latest.err
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the service has accepted the new key %q, but does not show it yet; run this command again in a few minutes", key.ErrUnavailable, r.id)
}

// Close implements [key.Device]. It kills the programs that are running.
func (d *Device) Close() error {
	d.program.close()
	return nil
}
