package sealed

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
)

const ageAdvice = "let age decrypt the share: reprosign share export SEALED HOLDER | age -d -i KEY"

// PrivateKey is the key with which a holder decrypts their share of a sealed file's key. It
// is an SSH key, or one or more age keys.
type PrivateKey struct {
	identities []age.Identity
	public     []string // of each identity, as in [Holder.Keys]
}

// ReadPrivateKey reads a holder's key file. path has the syntax of [config.ReadSecretFile].
// If the file is an encrypted SSH key, it calls passphrase once.
func ReadPrivateKey(path string, passphrase func() ([]byte, error)) (*PrivateKey, error) {
	if looksLikePrivateKey(path) {
		return nil, failure.Usagef("a private key was given in place of its file; replace that key, because others can see arguments")
	}
	if strings.HasSuffix(path, ".pub") { // check this first, or the error would be about the file's permissions
		return nil, failure.Usagef("%s is a public key; name the private key", path)
	}
	if err := forbidCoreDumps(); err != nil {
		return nil, err
	}
	data, err := config.ReadSecretFile(path)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	key, err := parsePrivateKey(data, passphrase)
	if err != nil {
		return nil, fmt.Errorf("reading the key %s: %w", path, err)
	}
	return key, nil
}

// Decrypt decrypts the output of [Holder.Encrypt].
func (k *PrivateKey) Decrypt(armored []byte) ([]byte, error) {
	plain, err := decrypt(armored, k.identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, errors.New("it is encrypted to another key")
	}
	if err != nil {
		return nil, fmt.Errorf("it is damaged: %w", err)
	}
	return plain, nil
}

func (k *PrivateKey) belongsTo(h Holder) bool {
	return slices.ContainsFunc(k.public, func(key string) bool { return slices.Contains(h.Keys, key) })
}

func parsePrivateKey(data []byte, passphrase func() ([]byte, error)) (*PrivateKey, error) {
	switch text := bytes.TrimSpace(data); {
	case IsEncrypted(text):
		return nil, failure.Advise(failure.Usagef("it is encrypted with age"), "decrypt it into a pipe: --identity <(age -d KEY)")
	case bytes.HasPrefix(text, []byte("-----BEGIN")):
		return parseSSHKey(text, passphrase)
	}
	return parseAgeKeys(data)
}

func parseAgeKeys(text []byte) (*PrivateKey, error) {
	if bytes.Contains(text, []byte("AGE-PLUGIN-")) {
		return nil, failure.Advise(failure.Usagef("it requires a plugin of age"), ageAdvice)
	}
	identities, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil { // omit err, which may quote a part of the key
		return nil, failure.Usagef("it is not a private key of age or OpenSSH, or it is damaged")
	}
	key := &PrivateKey{identities: identities}
	for _, identity := range identities {
		switch identity := identity.(type) {
		case *age.X25519Identity:
			key.public = append(key.public, identity.Recipient().String())
		case *age.HybridIdentity:
			key.public = append(key.public, identity.Recipient().String())
		default:
			return nil, failure.Advise(failure.Usagef("its type is not supported"), ageAdvice)
		}
	}
	return key, nil
}

func parseSSHKey(text []byte, passphrase func() ([]byte, error)) (*PrivateKey, error) {
	private, err := ssh.ParseRawPrivateKey(text)
	if _, locked := errors.AsType[*ssh.PassphraseMissingError](err); locked {
		var secret []byte
		if secret, err = passphrase(); err != nil {
			return nil, err
		}
		defer clear(secret)
		// Try each variant of secret, such as with and without surrounding white space.
		err = input.TryPassphrases(secret, x509.IncorrectPasswordError, func(passphrase []byte) (err error) {
			private, err = ssh.ParseRawPrivateKeyWithPassphrase(text, passphrase)
			return err
		})
		if errors.Is(err, x509.IncorrectPasswordError) || len(secret) == 0 {
			return nil, failure.Newf(failure.Denied, "the passphrase is wrong")
		}
	}
	if err != nil {
		return nil, failure.Advise(failure.Usagef("it is not an SSH key that can decrypt: %w", err), keyAdvice)
	}
	if pointer, ok := private.(*ed25519.PrivateKey); ok { // pointer or value, depending on the file's format
		private = *pointer
	}
	var identity age.Identity
	switch private := private.(type) {
	case ed25519.PrivateKey:
		identity, err = agessh.NewEd25519Identity(private)
	case *rsa.PrivateKey:
		identity, err = agessh.NewRSAIdentity(private)
	default:
		return nil, failure.Advise(failure.Usagef("age cannot decrypt with an SSH key of this type"), keyAdvice)
	}
	if err != nil {
		return nil, err
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		return nil, err
	}
	return &PrivateKey{[]age.Identity{identity}, []string{sshLine(signer.PublicKey())}}, nil
}

// IsEncrypted reports whether data begins like an age file, armored or not.
func IsEncrypted(data []byte) bool {
	return bytes.HasPrefix(data, []byte(armor.Header)) || bytes.HasPrefix(data, []byte("age-encryption.org/"))
}
