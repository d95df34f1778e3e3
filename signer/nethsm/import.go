package nethsm

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"sync"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

// maxImportBytes is the capacity of the buffer for an import request. It fits the longest
// key, RSA-8192, with its tags, so the buffer never grows and leaves no copy of the key.
const maxImportBytes = 8 << 10

// KeyImport is a key to import. The device will permit only one operation with it: the
// signing mechanism of its type (see [KeyType.Mechanism]).
type KeyImport struct {
	ID      string
	Private crypto.Signer // an ed25519.PrivateKey or *rsa.PrivateKey of two primes
	Tags    []string      // the key's tags, set when it is imported
}

// ImportKey imports a key into the device, which exports it only in encrypted backups. If
// the id is taken, the error wraps key.ErrMisconfigured. The import may have succeeded
// although no response arrived, so check for the key before retrying. In any case, compare
// the device's public key with the imported one. Existing copies of the private key remain
// usable.
func (a *Admin) ImportKey(ctx context.Context, k KeyImport) error {
	if err := a.importKey(ctx, k); err != nil {
		return fmt.Errorf("importing key %q into the NetHSM at %s: %w", k.ID, a.client.base.Host, err)
	}
	return nil
}

func (a *Admin) importKey(ctx context.Context, k KeyImport) error {
	body, err := k.encode()
	if err != nil {
		return err
	}
	sent := &secretBody{data: body}
	defer sent.Close()
	_, err = a.client.do(ctx, request{
		name: "import_key", method: http.MethodPut, path: "keys/" + k.ID, contentType: typeJSON, secret: true, stream: sent,
	})
	return err
}

// encode returns the JSON body of the import request. It appends the private part by hand,
// because an encoder would leave copies in its buffers.
func (k KeyImport) encode() ([]byte, error) {
	if err := key.CheckPublic(k.Private.Public()); err != nil {
		return nil, err
	}
	keyType := Curve25519
	if _, ok := k.Private.(*rsa.PrivateKey); ok {
		keyType = RSA
	}
	if err := checkNewKey(k.ID, k.Tags); err != nil {
		return nil, err
	}
	public, err := json.Marshal(struct {
		Type         KeyType      `json:"type"`
		Mechanisms   []string     `json:"mechanisms"`
		Restrictions restrictions `json:"restrictions"`
	}{keyType, []string{keyType.Mechanism()}, restrictions{k.Tags}})
	if err != nil {
		return nil, fmt.Errorf("%w: encoding the request: %w", key.ErrMisconfigured, err)
	}
	if len(public) > maxImportBytes/2 {
		return nil, fmt.Errorf("%w: too many tags", key.ErrMisconfigured)
	}
	// Leave out the closing brace of public, to append one more member.
	body := append(make([]byte, 0, maxImportBytes), public[:len(public)-1]...)
	body = append(body, `,"private":{`...)
	switch private := k.Private.(type) {
	case ed25519.PrivateKey:
		body = appendSecret(body, "data", private[:ed25519.SeedSize])
	case *rsa.PrivateKey:
		if len(private.Primes) != 2 {
			return nil, fmt.Errorf("%w: RSA key of %d primes, expected 2", key.ErrMisconfigured, len(private.Primes))
		}
		for i, name := range []string{"primeP", "primeQ"} {
			prime := private.Primes[i].FillBytes(make([]byte, (private.Primes[i].BitLen()+7)/8))
			body = append(appendSecret(body, name, prime), ',')
			clear(prime)
		}
		body = appendSecret(body, "publicExponent", big.NewInt(int64(private.E)).Bytes())
	default:
		return nil, fmt.Errorf("%w: private key of type %T, expected Ed25519 or RSA", key.ErrMisconfigured, private)
	}
	return append(body, "}}"...), nil
}

func appendSecret(body []byte, name string, secret []byte) []byte {
	body = append(append(append(body, '"'), name...), `":"`...)
	return append(base64.StdEncoding.AppendEncode(body, secret), '"')
}

// secretBody is a request body that is zeroed when it is closed. It has a lock because the
// HTTP transport may still be reading then.
type secretBody struct {
	mu   sync.Mutex
	data []byte
	read int
}

// Read implements [io.Reader].
func (b *secretBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.read == len(b.data) {
		return 0, io.EOF
	}
	n := copy(p, b.data[b.read:])
	b.read += n
	return n, nil
}

// Close implements [io.Closer].
func (b *secretBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.data)
	b.read = len(b.data)
	return nil
}
