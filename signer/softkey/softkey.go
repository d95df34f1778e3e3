// Package softkey keeps signing keys in files. It exists for development, demonstrations
// and tests of package key's callers, and does not protect the keys: anyone who can read a
// file has the key, and can sign without being counted. So [Open] fails unless
// Config.Insecure is set.
//
// Call [Open] first, then [Device.Open] for each key.
package softkey

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/signer/key"
)

// Config configures a [Device].
type Config struct {
	// Directory holds one file <id>.pem with mode 0600 for each key. The file has a single
	// PEM block, with the key in PKCS#8.
	Directory string

	// Insecure has to be set: it is the acknowledgement that these keys are protected by file permissions alone.
	Insecure bool
}

// Device is a directory of keys. Its count of signatures begins at zero with the process,
// so it cannot reveal signatures that another process has made. Invariant 11 in
// docs/design/invariants.md therefore does not hold with software keys.
type Device struct {
	root *os.Root

	mu     sync.Mutex
	closed bool
	keys   map[string]*softKey
}

var _ key.SHA256Device = (*Device)(nil)

// Open opens the directory of keys. Each key is read on its first use. An error wraps
// key.ErrMisconfigured.
func Open(config Config) (*Device, error) {
	if !config.Insecure {
		return nil, fmt.Errorf("%w: software keys protect nothing: set softkey.insecure to use them, or use a hardware security module", key.ErrMisconfigured)
	}
	root, err := os.OpenRoot(config.Directory)
	if err != nil {
		return nil, fmt.Errorf("%w: opening the directory of keys: %w", key.ErrMisconfigured, err)
	}
	return &Device{root: root, keys: make(map[string]*softKey)}, nil
}

// Open implements [key.Device]. The file is read once; later changes to it are not seen.
func (d *Device) Open(ctx context.Context, id string) (key.Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("opening software key %q: %w", id, err)
	}
	return k, nil
}

// OpenSHA256 implements [key.SHA256Device].
func (d *Device) OpenSHA256(ctx context.Context, id string) (key.SHA256Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("opening software key %q: %w", id, err)
	}
	return key.NewSHA256Key(id, k.Public(), func(ctx context.Context, digest []byte) ([]byte, error) {
		return k.sign(ctx, crypto.SHA256, digest)
	})
}

// Signatures implements [key.Device]. It counts only the signatures that this Device value
// has made.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return 0, fmt.Errorf("counting the signatures of software key %q: %w", id, err)
	}
	return k.signatures.Load(), nil
}

// Close implements [key.Device].
func (d *Device) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil
	}
	d.closed = true
	return d.root.Close()
}

func (d *Device) open(ctx context.Context, id string) (*softKey, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := key.CheckID(id); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, key.ErrClosed
	}
	if k, ok := d.keys[id]; ok {
		return k, nil
	}
	private, err := readKey(d.root, id+".pem")
	if err != nil {
		return nil, err
	}
	k := &softKey{device: d, private: private}
	d.keys[id] = k
	return k, nil
}

func (d *Device) isClosed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// softKey is one key in memory.
type softKey struct {
	device     *Device
	private    crypto.Signer // ed25519.PrivateKey or *rsa.PrivateKey
	signatures atomic.Uint64
}

// Public implements [key.Key].
func (k *softKey) Public() crypto.PublicKey { return k.private.Public() }

// Sign implements [key.Key].
func (k *softKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	hash := crypto.SHA512
	if _, ok := k.private.(ed25519.PrivateKey); ok {
		hash = 0 // the digest is the message
	}
	signature, err := k.sign(ctx, hash, digest)
	if err != nil {
		return nil, err
	}
	if err := key.Verify(k.Public(), digest, signature); err != nil {
		return nil, err
	}
	return signature, nil
}

func (k *softKey) sign(ctx context.Context, hash crypto.Hash, digest []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if k.device.isClosed() {
		return nil, key.ErrClosed
	}
	k.signatures.Add(1)
	signature, err := k.private.Sign(rand.Reader, digest, hash)
	if err != nil {
		return nil, fmt.Errorf("%w: signing with a software key: %w", key.ErrMisconfigured, err)
	}
	return signature, nil
}

const (
	keyFileMode = 0o600

	// maxKeyFileBytes is ample: an RSA-8192 key takes about 6,400 bytes.
	maxKeyFileBytes = 16 << 10

	pemType = "PRIVATE KEY" // PKCS#8, unencrypted
)

// readKey reads one key file. Every error wraps key.ErrMisconfigured, and none quotes the
// file's content.
func readKey(root *os.Root, name string) (crypto.Signer, error) {
	data, err := readSecret(root, name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrMisconfigured, err)
	}
	defer clear(data)
	block, rest := pem.Decode(data)
	if block == nil || block.Type != pemType || len(block.Headers) != 0 || len(bytes.TrimSpace(rest)) != 0 || !bytes.HasPrefix(data, []byte("-----BEGIN ")) {
		return nil, fmt.Errorf("%w: %s is not exactly one PEM block of type %q", key.ErrMisconfigured, name, pemType)
	}
	defer clear(block.Bytes)
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %s is not a PKCS#8 private key", key.ErrMisconfigured, name)
	}
	private, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%w: %s contains a %T, which cannot sign", key.ErrMisconfigured, name, parsed)
	}
	if err := key.CheckPublic(private.Public()); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return private, nil
}

// readSecret reads the file name, which must be a regular file with mode 0600, and returns
// its content as [input.CleanSecret] normalizes it. It checks the open file and not the
// path, so that the file cannot be swapped between the check and the read.
func readSecret(root *os.Root, name string) ([]byte, error) {
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // so that opening a FIFO does not block
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	switch {
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", name)
	case info.Mode().Perm() != keyFileMode:
		return nil, fmt.Errorf("%s has mode %04o, expected %04o: chmod %04o it, and replace the key if others could read it", name, info.Mode().Perm(), keyFileMode, keyFileMode)
	}
	data, err := io.ReadAll(io.LimitReader(file, maxKeyFileBytes+1))
	if err != nil {
		return nil, err
	}
	defer clear(data)
	if len(data) > maxKeyFileBytes {
		return nil, errors.New(name + " is too large for a key file")
	}
	text, err := input.CleanSecret(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}
