package config

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// pemType is the PEM block of an unencrypted PKCS#8 key (RFC 5958).
const pemType = "PRIVATE KEY"

// GenerateKey returns a new private key for alg. Coordinators and signers need ECDSA P-256
// for their statements. For [attest.Cosignature], a witness's algorithm, the key is
// Ed25519.
func GenerateKey(alg attest.Algorithm) (crypto.Signer, error) {
	switch alg {
	case attest.Ed25519, attest.Cosignature:
		_, key, err := ed25519.GenerateKey(rand.Reader)
		return key, err
	case attest.ECDSAP256:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	default:
		return nil, fmt.Errorf("generating a key: unknown %v", alg)
	}
}

// PublicKey returns the public key of private under the given name. alg is needed because a
// witness's cosigning key cannot be distinguished from an ordinary Ed25519 key.
func PublicKey(alg attest.Algorithm, name string, private crypto.Signer) (attest.VerifierKey, error) {
	if alg == attest.Cosignature {
		key, err := attest.NewCosigningKey(name, private)
		return key.VerifierKey, err
	}
	return attest.NewVerifierKey(name, private.Public())
}

// LoadKey reads a private key, and gives it the name that it signs with. path is
// interpreted and checked as by [ReadSecretFile]. The file contains one PKCS#8 block in
// PEM, with an Ed25519 or ECDSA P-256 key.
func LoadKey(path, name string) (attest.SigningKey, error) {
	return loadKey(path, name, loadFileKey, attest.NewSigningKey)
}

// LoadWitnessKey is like [LoadKey], but returns the key with which a witness cosigns the
// log's checkpoints; see [attest.NewCosigningKey].
func LoadWitnessKey(path, name string) (attest.SigningKey, error) {
	return loadKey(path, name, loadFileKey, attest.NewCosigningKey)
}

// LoadPartyKey is [LoadKey] for an admin, a publisher or a rebuilder, whose key may be in
// ssh-agent; see [LoadPrivateKey].
func LoadPartyKey(path, name string) (attest.SigningKey, error) {
	return loadKey(path, name, LoadPrivateKey, attest.NewSigningKey)
}

// loadKey reads the private key at path with load, and calls addName to attach name to it.
func loadKey(path, name string, load func(string) (crypto.Signer, error), addName func(string, crypto.Signer) (attest.SigningKey, error)) (attest.SigningKey, error) {
	private, err := load(path)
	if err != nil {
		return attest.SigningKey{}, fmt.Errorf("loading the key of %q: %w", name, err)
	}
	key, err := addName(name, private)
	if err != nil {
		return attest.SigningKey{}, fmt.Errorf("loading the key of %q from %s: %w", name, path, err)
	}
	return key, nil
}

// loadFileKey is [OpenKey] for a key that must be in a file. It refuses a key in ssh-agent.
func loadFileKey(path string) (crypto.Signer, error) {
	key, err := OpenKey(path)
	if _, inAgent := key.(*sshagent.Key); inAgent {
		return nil, fmt.Errorf("%s %w", path, ErrNotForAgent)
	}
	return key, err
}

// ErrNotForAgent reports a file that selects a key in ssh-agent, for a role whose key must
// be in a file. Its text is meant to follow the file's name.
var ErrNotForAgent = errors.New("is an OpenSSH public key, but only admins, publishers and rebuilders can keep their keys in ssh-agent")

// LoadPrivateKey is like [OpenKey], but for a key in ssh-agent it also checks that the
// agent currently has the key. Use it for a key that is about to sign.
func LoadPrivateKey(path string) (crypto.Signer, error) {
	key, err := OpenKey(path)
	if agentKey, inAgent := key.(*sshagent.Key); inAgent {
		if err := agentKey.Check(context.Background()); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return key, err
}

// ReadKeyFile returns the content of a secret file as secret, like [ReadSecretFile]. If the
// file is an OpenSSH public key, it instead returns agentKey, a handle for that key in the
// agent at SSH_AUTH_SOCK, without contacting the agent. A public key file may have any
// mode.
func ReadKeyFile(path string) (secret []byte, agentKey *sshagent.Key, err error) {
	data, err := readCleaned(path, sshagent.IsPublicKey)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, &MissingKeyError{Path: path, cause: err}
	}
	if err != nil {
		return nil, nil, err
	}
	if !sshagent.IsPublicKey(data) {
		return data, nil, nil
	}
	agentKey, err = sshagent.Select(data, os.Getenv(sshagent.SocketVariable))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return nil, agentKey, nil
}

// MissingKeyError reports that the file of a private key or a seed does not exist.
type MissingKeyError struct {
	Path string

	cause error
}

// Error implements error.
func (e *MissingKeyError) Error() string { return e.cause.Error() }

// Unwrap implements errors.Unwrap.
func (e *MissingKeyError) Unwrap() error { return e.cause }

// Advice tells the user what to do next. It applies to keys of any role.
func (*MissingKeyError) Advice() string {
	return "if the key is in another file, name that file; if it is lost, take it from a backup, or have the admins replace it (docs/operate/lost-key.md)"
}

// AgentKey returns the key in ssh-agent that a regular file selects. It returns nil for any
// other file, and after any error. It does not read a pipe, which can be read only once.
func AgentKey(path string) *sshagent.Key {
	file, _ := SecretFile(path)
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	secret, agentKey, _ := ReadKeyFile(path)
	clear(secret)
	return agentKey
}

// OpenKey returns the private key at path, without a name. The file has the format that
// [LoadKey] describes, or is an OpenSSH public key, for which the result is a
// [*sshagent.Key]; see [ReadKeyFile].
func OpenKey(path string) (crypto.Signer, error) {
	data, agentKey, err := ReadKeyFile(path)
	if err != nil {
		return nil, err
	}
	if agentKey != nil {
		return agentKey, nil
	}
	defer clear(data)
	block, rest := pem.Decode(data)
	// A block with headers is encrypted.
	if !isOnlyBlock(block, rest, pemType) || len(block.Headers) != 0 {
		return nil, notAKey(path, data, block)
	}
	defer clear(block.Bytes)
	private, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		// The parser's error is left out, because it may describe the key's bytes.
		return nil, fmt.Errorf("%s contains no PKCS#8 key", path)
	}
	signer, ok := private.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%s contains a key that cannot sign", path)
	}
	return signer, nil
}

// isOnlyBlock reports whether [pem.Decode] has found a block of this type, and nothing after it.
func isOnlyBlock(block *pem.Block, rest []byte, blockType string) bool {
	if block == nil || block.Type != blockType {
		return false
	}
	return len(bytes.TrimSpace(rest)) == 0
}

// notAKey returns the error for a file that is not a usable private key. If people often mistake
// such a file for a key, the error says what the file is, and what to do.
func notAKey(path string, data []byte, block *pem.Block) error {
	const advice = "create a key with reprosign keygen"
	description := ""
	switch {
	// The private key of a NATS user, called a seed, begins with SU.
	case block == nil && bytes.HasPrefix(data, []byte("SU")):
		description = "is the seed of an nkey, which is for the message bus"
	case block == nil:
	case block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "":
		return fmt.Errorf("%s is encrypted with a passphrase, which is not supported; decrypt it with openssl pkey -in %s -out NEW, and give NEW mode 0600", path, path)
	case block.Type == "OPENSSH PRIVATE KEY":
		return fmt.Errorf("%s is an OpenSSH key; add it to ssh-agent with ssh-add, and name its .pub file instead", path)
	case block.Type == "PGP PRIVATE KEY BLOCK":
		description = "is an OpenPGP key"
	case block.Type == "EC PRIVATE KEY" || block.Type == "RSA PRIVATE KEY":
		return fmt.Errorf("%s is a private key in an older format; convert it with openssl pkcs8 -topk8 -nocrypt -in %s -out NEW, and give NEW mode 0600", path, path)
	case block.Type == "PUBLIC KEY" || block.Type == "CERTIFICATE":
		description = "holds a public key, not the private one"
	}
	if description == "" {
		return fmt.Errorf("%s is not one PEM block of type %q; "+advice, path, pemType)
	}
	return fmt.Errorf("%s %s; "+advice, path, description)
}

// WriteKey writes a private key for [LoadKey], to a new file with mode 0600.
func WriteKey(path string, key crypto.Signer) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("writing a key: %T cannot be written as PKCS#8", key)
	}
	defer clear(der)
	text := pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der})
	defer clear(text)
	return WriteSecretFile(path, text)
}

const (
	// publicPEMType is the PEM block of a SubjectPublicKeyInfo (RFC 7468).
	publicPEMType = "PUBLIC KEY"
	// maxPublicKey bounds a file with a public key, in bytes.
	maxPublicKey = 16 << 10
)

// LoadPublicKey reads a public key and gives it a name. The file contains one PEM block,
// with an Ed25519 or ECDSA P-256 key.
func LoadPublicKey(path, name string) (attest.VerifierKey, error) {
	data, err := userfile.ReadText(path, maxPublicKey)
	if err != nil {
		return attest.VerifierKey{}, fmt.Errorf("loading the public key of %q: %w", name, err)
	}
	block, rest := pem.Decode(data)
	if !isOnlyBlock(block, rest, publicPEMType) {
		return attest.VerifierKey{}, fmt.Errorf("loading the public key of %q: %s is not one PEM block of type %q", name, path, publicPEMType)
	}
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return attest.VerifierKey{}, fmt.Errorf("loading the public key of %q from %s: %w", name, path, err)
	}
	key, err := attest.NewVerifierKey(name, public)
	if err != nil {
		return attest.VerifierKey{}, fmt.Errorf("loading the public key of %q from %s: %w", name, path, err)
	}
	return key, nil
}
