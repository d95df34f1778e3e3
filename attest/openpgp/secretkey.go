package openpgp

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/eddsa"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// ErrPassphrase reports that a secret key cannot be decrypted with the given passphrase.
var ErrPassphrase = errors.New("wrong passphrase, or a damaged key")

// SecretKey is one key, primary or subkey, from a file that gpg exported. It is meant for
// import into a hardware security module (HSM).
type SecretKey struct {
	// Fingerprint has 40 upper-case hexadecimal digits.
	Fingerprint string
	// Certificate is the exported certificate, reduced to this signing key as by
	// [ParsePublishedKey] and [Published.Certificate]. It can be nil if Unfit is set.
	Certificate *Certificate
	// Public is the binary certificate with all its subkeys. It is not verified.
	Public []byte
	// Unfit is the reason why this key cannot be used to sign, or nil if it can.
	Unfit error
	// Locked is true if [SecretKey.Use] needs a passphrase to decrypt the key. It is
	// meaningful only if Unfit is nil.
	Locked bool

	packet []byte // the key's packet, including the secret
}

// Forget overwrites the secret key in memory. The key cannot be used afterwards.
func (k SecretKey) Forget() { clear(k.packet) }

// ParseSecretKeys reads what `gpg --export-secret-keys` writes for one key, binary or
// armored, and returns the primary key and its subkeys. now is the time for which
// [SecretKey].Unfit is determined. Errors wrap [ErrMalformed].
//
// The result has its own copy of the secrets. Overwrite data after the call, and call
// [SecretKey.Forget] on each key when you no longer need it.
func ParseSecretKeys(data []byte, now time.Time) ([]SecretKey, error) {
	keys, err := parseSecretKeys(data, now)
	if err != nil {
		return nil, fmt.Errorf("parsing OpenPGP secret key: %w", err)
	}
	return keys, nil
}

func parseSecretKeys(data []byte, now time.Time) ([]SecretKey, error) {
	if len(data) > MaxExportedKey {
		return nil, malformed("more than the %d bytes allowed", MaxExportedKey)
	}
	// The first byte of every packet has its highest bit set, so other data can only be
	// armor.
	if len(data) > 0 && data[0]&0x80 == 0 {
		if bytes.HasPrefix(bytes.TrimSpace(data), []byte(armorLine("BEGIN", blockCertificate))) {
			return nil, errPublicKey
		}
		decoded, err := decodeArmor(blockPrivate, data, MaxExportedKey)
		if err != nil {
			return nil, err
		}
		defer clear(decoded)
		data = decoded
	}
	list, err := splitExported(data)
	if err != nil {
		return nil, err
	}
	// Assemble the public certificate, without photo ids and revoked user ids. Keys are
	// always included.
	var public []byte
	for _, part := range list {
		if part.key != nil || !part.omittable {
			public = append(public, part.certificate...)
		}
	}
	var keys []SecretKey
	for _, part := range list {
		if part.key == nil {
			continue
		}
		k := SecretKey{Fingerprint: fmt.Sprintf("%X", part.key.Fingerprint), Public: public, packet: bytes.Clone(part.packet.raw)}
		k.Locked, k.Unfit = readProtection(part.secret)
		if k.Unfit == nil {
			k.Certificate, k.Unfit = certificateOf(public, k.Fingerprint)
		}
		if k.Unfit == nil {
			k.Unfit = k.Certificate.checkValidAt(now)
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// certificateOf returns the certificate from public whose signing key has the fingerprint
// signing. A revoked key is an error.
func certificateOf(public []byte, signing string) (*Certificate, error) {
	p, err := ParsePublishedKey(public, signing)
	if err != nil {
		return nil, err
	}
	if p.revocation != nil {
		return nil, unsuitable("it is revoked (%v)", p.revocation.Reason)
	}
	return p.certificate, nil
}

// readProtection reports whether secret, the secret part of a key packet, is encrypted with
// a passphrase (RFC 9580 §3.7.2.1). Its first byte is the protection method, and for an
// encrypted key its third byte is the string-to-key (S2K) type. Of the encryption methods
// it accepts only the one that gpg exports, with a SHA-1 checksum, because other methods
// may demand any amount of memory.
func readProtection(secret []byte) (locked bool, err error) {
	const (
		unprotected  = 0
		checkedSHA1  = 254
		gnuExtension = 101 // as the S2K type, means that the secret is absent
	)
	switch {
	case secret[0] == unprotected:
		return false, nil
	case len(secret) > 2 && secret[2] == gnuExtension:
		return false, malformed("the secret is not in this file: it is kept offline or on a smart card")
	case secret[0] == checkedSHA1:
		return true, nil
	default:
		return false, malformed("secret protected by method %d; export it with gpg 2.2 or newer", secret[0])
	}
}

// Use decrypts the private key, calls f with it, and overwrites it when f returns. The key
// is an ed25519.PrivateKey or *rsa.PrivateKey. Copies that the Go runtime or libraries made
// remain in memory. The passphrase is ignored unless the key is Locked. If it is wrong, the
// error wraps [ErrPassphrase].
func (k SecretKey) Use(passphrase []byte, f func(crypto.Signer) error) error {
	if k.Unfit != nil {
		return fmt.Errorf("using secret key %s: %w", k.Fingerprint, k.Unfit)
	}
	private, err := k.decrypt(passphrase)
	if err != nil {
		return fmt.Errorf("decrypting secret key %s: %w", k.Fingerprint, err)
	}
	defer overwrite(private)
	if !k.Certificate.signing.belongsTo(private) {
		return fmt.Errorf("decrypting secret key %s: %w", k.Fingerprint, malformed("private and public key do not match"))
	}
	return f(private)
}

func (k SecretKey) decrypt(passphrase []byte) (crypto.Signer, error) {
	parsed, err := parseWithGoCrypto[*pgp.PrivateKey](k.packet)
	if err != nil {
		return nil, err
	}
	if parsed.Encrypted && parsed.Decrypt(passphrase) != nil {
		return nil, ErrPassphrase // go-crypto's error cannot tell the two causes apart either
	}
	switch private := parsed.PrivateKey.(type) {
	case *rsa.PrivateKey:
		return private, nil
	case *eddsa.PrivateKey:
		defer clear(private.D)
		return ed25519.NewKeyFromSeed(private.D), nil
	default:
		return nil, malformed("private key of type %T", private)
	}
}

func overwrite(private crypto.Signer) {
	switch private := private.(type) {
	case ed25519.PrivateKey:
		clear(private)
	case *rsa.PrivateKey:
		derived := []*big.Int{private.D, private.Precomputed.Dp, private.Precomputed.Dq, private.Precomputed.Qinv}
		for _, number := range slices.Concat(private.Primes, derived) {
			if number != nil {
				clear(number.Bits())
			}
		}
	}
}
