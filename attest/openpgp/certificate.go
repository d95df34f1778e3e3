package openpgp

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"time"
)

// Limits of certificates.
const (
	// MaxCertificate is the size limit of a certificate in bytes, without armor.
	MaxCertificate = 32 << 10
	// MaxUserID is the size limit of one user id in bytes.
	MaxUserID = 256

	maxUserIDs        = 8
	maxSelfSignatures = 32 // per user id or subkey; postponing the expiry adds one
)

var errSecretKey = unsuitable("this is a secret key; give the public certificate only, and consider the key exposed")

// Certificate is a parsed and verified version 4 transferable public key: a
// primary key and at most one subkey. If there is a subkey, it signs.
type Certificate struct {
	raw       []byte
	primary   publicKey
	signing   publicKey // the subkey, or the primary
	userIDs   []string
	validFrom time.Time
	renewed   time.Time // time of the newest self-signature
	expires   time.Time // zero: never
}

// ParseCertificate reads a certificate, binary or armored, and verifies its
// self-signatures. It accepts
//
//   - keys and self-signatures of version 4, with SHA-256, SHA-384 or SHA-512;
//   - Ed25519 (algorithm 22), and RSA with 2048, 3072 or 4096 bits;
//   - a primary key, and at most one subkey, whose only use must be signing.
//
// Secret keys, revocations, signatures by other people and trailing data are errors.
// [ParsePublished] reads a certificate with revocations and such signatures.
//
// Errors wrap [ErrMalformed], or [ErrBadSignature] for a bad self-signature. An expired
// certificate is no error here: [Verify] checks that the certificate was valid when a
// signature was made.
func ParseCertificate(data []byte) (*Certificate, error) {
	c, err := parseCertificate(data)
	if err != nil {
		return nil, fmt.Errorf("parsing OpenPGP certificate: %w", err)
	}
	return c, nil
}

func parseCertificate(data []byte) (*Certificate, error) {
	// The first byte of every packet has its highest bit set, so other data can only be armor.
	if len(data) > 0 && data[0]&0x80 == 0 {
		decoded, err := decodeArmor(blockCertificate, data, MaxCertificate)
		if err != nil {
			return nil, err
		}
		data = decoded
	}
	if len(data) > MaxCertificate {
		return nil, malformed("more than the %d bytes allowed", MaxCertificate)
	}
	parts, err := readParts(data)
	if err != nil {
		return nil, err
	}
	return parts.evaluate(bytes.Clone(data))
}

// Fingerprint returns the fingerprint of the signing key, which signatures contain: 40
// hexadecimal digits in upper case, as gpg prints them.
func (c *Certificate) Fingerprint() string { return c.signing.fingerprint.String() }

// PrimaryFingerprint returns the fingerprint of the primary key, which gpg and other
// programs show for the certificate. It equals Fingerprint if there is no subkey.
func (c *Certificate) PrimaryFingerprint() string { return c.primary.fingerprint.String() }

// SigningKey returns the public key that signs, an ed25519.PublicKey or an
// *rsa.PublicKey. The caller must not change it.
func (c *Certificate) SigningKey() crypto.PublicKey { return c.signing.key }

// KeyCreated returns when the signing key was created, in UTC.
func (c *Certificate) KeyCreated() time.Time { return decodeTime(c.signing.created) }

// Expires returns when the certificate expires, in UTC, or false if it never does.
func (c *Certificate) Expires() (time.Time, bool) { return c.expires, !c.expires.IsZero() }

// ValidFrom returns the earliest time that a signature can have, in UTC.
func (c *Certificate) ValidFrom() time.Time { return c.validFrom }

// Renewed returns the time of the newest self-signature, in UTC.
func (c *Certificate) Renewed() time.Time { return c.renewed }

// UserIDs returns the user ids in the order of the certificate, at least one.
func (c *Certificate) UserIDs() []string { return slices.Clone(c.userIDs) }

// Binary returns the certificate exactly as it was parsed or made, without armor.
func (c *Certificate) Binary() []byte { return bytes.Clone(c.raw) }

// Armor returns the certificate in armored form. The result is always the same.
func (c *Certificate) Armor() []byte { return encodeArmor(blockCertificate, c.raw) }

// checkValidAt refuses a time before the keys had their first self-signatures, and any time
// from the expiry on. Sequoia's verifier sqv also refuses a signature that is older than the
// self-signatures. To postpone the expiry, one must therefore add a self-signature and keep
// the older ones, or else earlier signatures would become invalid.
func (c *Certificate) checkValidAt(t time.Time) error {
	tooEarly := t.Before(c.validFrom)
	expired := !c.expires.IsZero() && !t.Before(c.expires)
	if tooEarly || expired {
		until := "without end"
		if !c.expires.IsZero() {
			until = "until " + c.expires.Format(time.RFC3339)
		}
		return fmt.Errorf("%w: created %s, valid from %s %s", ErrNotValidThen,
			t.UTC().Format(time.RFC3339), c.validFrom.Format(time.RFC3339), until)
	}
	return nil
}
