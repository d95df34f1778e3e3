package openpgp

import (
	"bytes"
	"crypto"
	"encoding/binary"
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

// parts is a certificate, split into its primary key, user ids and subkeys (RFC 9580
// §10.1).
type parts struct {
	primary packet
	userIDs []part
	subkeys []part // at most one
}

// part is a key or user id packet with the signatures that follow it.
type part struct {
	packet
	signatures []packet
}

// readParts splits a binary certificate into its parts. It checks only the number and order
// of the packets; [parts.evaluate] verifies them.
func readParts(data []byte) (*parts, error) {
	var c parts
	var current *part
	for place := 0; len(data) > 0; place++ {
		p, rest, err := readPacket(data)
		if err != nil {
			return nil, err
		}
		data = rest
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, errSecretKey
		case p.tag == tagPublicKey && place == 0:
			c.primary = p
		case p.tag == tagUserID && place > 0 && len(c.userIDs) < maxUserIDs && len(c.subkeys) == 0:
			c.userIDs = append(c.userIDs, part{packet: p})
			current = &c.userIDs[len(c.userIDs)-1]
		case p.tag == tagPublicSubkey && len(c.userIDs) > 0 && len(c.subkeys) == 0:
			c.subkeys = []part{{packet: p}}
			current = &c.subkeys[0]
		case p.tag == tagSignature && current != nil && len(current.signatures) < maxSelfSignatures:
			current.signatures = append(current.signatures, p)
		case p.tag == tagSignature:
			return nil, misplacedError(p)
		default:
			return nil, malformed("packet of type %d at place %d; allowed are a primary key, 1 to %d user ids and one subkey", p.tag, place, maxUserIDs)
		}
	}
	if len(c.userIDs) == 0 {
		return nil, malformed("no primary key with a user id")
	}
	return &c, nil
}

// evaluate verifies all self-signatures, and derives from them which key signs and when it
// is valid. raw is the encoding of p, which [Certificate.Binary] will return.
func (p *parts) evaluate(raw []byte) (*Certificate, error) {
	primary, err := parsePublicKey(p.primary.body)
	if err != nil {
		return nil, err
	}
	c := &Certificate{raw: raw, primary: primary, signing: primary}

	// The user ids describe the primary key, and must all give it the same key flags. The
	// primary key is valid from the oldest self-signature on any of them.
	var flags byte
	for i, id := range p.userIDs {
		if err := checkUserID(string(id.body)); err != nil {
			return nil, err
		}
		oldest, newest, err := verifySelfSignatures(id, primary, primary, c.verifyUserID)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			c.validFrom = decodeTime(oldest.created)
			flags = newest.flags
		}
		if newest.flags != flags {
			return nil, malformed("user ids disagree about the use of the key")
		}
		if from := decodeTime(oldest.created); from.Before(c.validFrom) {
			c.validFrom = from
		}
		c.applyLifetime(primary, newest)
		c.userIDs = append(c.userIDs, string(id.body))
	}

	// Without a subkey, the primary key must both certify and sign. Otherwise it needs
	// only to certify, and the subkey signs.
	if len(p.subkeys) == 0 {
		if flags&flagSign == 0 {
			return nil, unsuitable("no key that can sign (key flags 0x%02X); add a subkey with gpg --quick-add-key %s ed25519 sign", flags, primary.fingerprint)
		}
		return c, checkUse("the only key", flags, flagCertify|flagSign)
	}
	if err := checkUse("a primary key beside a signing subkey", flags, flagCertify); err != nil {
		return nil, err
	}
	return c, c.adoptSubkey(p.subkeys[0])
}

// adoptSubkey verifies the subkey's bindings, the signatures that tie it to the primary
// key, and makes the subkey the signing key.
func (c *Certificate) adoptSubkey(subkey part) error {
	key, err := parsePublicKey(subkey.body)
	if err != nil {
		return err
	}
	c.signing = key
	oldest, newest, err := verifySelfSignatures(subkey, c.primary, key, c.verifyBinding)
	if err != nil {
		return err
	}
	if from := decodeTime(oldest.created); from.After(c.validFrom) {
		c.validFrom = from
	}
	c.applyLifetime(key, newest)
	return checkUse("a subkey", newest.flags, flagSign)
}

// checkUse checks that the key flags got include want. key describes the key in the error.
//
// A primary key may have additional flags: many keys of repositories may also encrypt, or
// sign as well as their subkey. In that case signatures name the subkey, as gpg's
// signatures do. For a subkey, [Certificate.verifyBinding] has already refused additional
// flags.
func checkUse(key string, got, want byte) error {
	if got&want != want {
		return unsuitable("%s has key flags 0x%02X, which lack some of 0x%02X (certify 0x01, sign 0x02)", key, got, want)
	}
	return nil
}

// applyLifetime shortens the certificate's validity if the self-signature newest lets key
// expire earlier. It also records when the certificate was last renewed.
func (c *Certificate) applyLifetime(key publicKey, newest *selfSignature) {
	if at := decodeTime(newest.created); at.After(c.renewed) {
		c.renewed = at
	}
	if newest.lifetime == 0 {
		return
	}
	until := decodeTime(key.created).Add(time.Duration(newest.lifetime) * time.Second)
	if c.expires.IsZero() || until.Before(c.expires) {
		c.expires = until
	}
}

// verifySelfSignatures checks all signatures of p with verify, and returns the oldest and
// the newest. issuer must have made them, and subject is the key that they describe. The
// oldest determines when the part became valid, and the newest determines its flags and
// lifetime.
func verifySelfSignatures(p part, issuer, subject publicKey, verify func(part, packet, *selfSignature) error) (oldest, newest *selfSignature, err error) {
	times := make(map[uint32]bool)
	for _, signature := range p.signatures {
		s, err := parseSelfSignature(signature.body, issuer.fingerprint)
		if err != nil {
			return nil, nil, err
		}
		if err := verify(p, signature, s); err != nil {
			return nil, nil, err
		}
		if s.created < subject.created {
			return nil, nil, malformed("self-signature is older than its key")
		}
		if times[s.created] {
			return nil, nil, malformed("two self-signatures of the same second; it is unclear which one applies")
		}
		times[s.created] = true
		if oldest == nil || s.created < oldest.created {
			oldest = s
		}
		if newest == nil || s.created > newest.created {
			newest = s
		}
	}
	if oldest == nil {
		return nil, nil, malformed("user id or subkey without self-signature")
	}
	return oldest, newest, nil
}

func (c *Certificate) verifyUserID(id part, p packet, s *selfSignature) error {
	isCertification := s.kind >= typeCertifyFirst && s.kind <= typeCertifyLast
	if !isCertification || s.embedded != nil {
		return misplacedError(p)
	}
	primary, signature, err := toGoCryptoPair(c.primary, p.raw)
	if err != nil {
		return err
	}
	if err := primary.VerifyUserIdSignature(string(id.body), primary, signature); err != nil {
		return fmt.Errorf("self-signature on user id: %w: %w", ErrBadSignature, err)
	}
	return nil
}

// verifyBinding verifies that the primary key has signed the subkey, and that the subkey has signed
// back. Without that back-signature, anybody could add another person's subkey to a certificate.
func (c *Certificate) verifyBinding(_ part, p packet, s *selfSignature) error {
	// go-crypto verifies the back-signature below only if the binding has the sign flag.
	if s.kind != typeSubkeyBinding || s.flags != flagSign || s.embedded == nil {
		return misplacedError(p)
	}
	backSignature, err := parseSelfSignature(s.embedded, c.signing.fingerprint)
	if err != nil {
		return fmt.Errorf("back-signature of the subkey: %w", err)
	}
	if backSignature.kind != typePrimaryBinding || backSignature.flags != 0 || backSignature.embedded != nil {
		return malformed("back-signature of the subkey is of type 0x%02X", backSignature.kind)
	}
	primary, signature, err := toGoCryptoPair(c.primary, p.raw)
	if err != nil {
		return err
	}
	subkey, err := c.signing.toGoCrypto()
	if err != nil {
		return err
	}
	if err := primary.VerifyKeySignature(subkey, signature); err != nil {
		return fmt.Errorf("binding of subkey: %w: %w", ErrBadSignature, err)
	}
	return nil
}

// misplacedError returns the error for a signature that is not allowed at its place in a certificate.
func misplacedError(signature packet) error {
	var kind byte
	if len(signature.body) > 1 {
		kind = signature.body[1]
	}
	switch kind {
	case typeKeyRevocation, typeSubRevocation, typeUserRevocation:
		return malformed("certificate is revoked in whole or in part")
	default:
		return malformed("signature of type 0x%02X is out of place, for another use than signing, or one too many", kind)
	}
}

// selfSignature is a parsed signature by which a certificate's primary key binds a user id
// or a subkey. It also represents a back-signature, by which a subkey confirms that it
// belongs to the primary key.
type selfSignature struct {
	body
	// Unix time of the signature
	created uint32
	// key flags: what the key may be used for, such as signing
	flags    byte
	lifetime uint32 // seconds from the key's creation to its expiry; 0 means never
	embedded []byte // body of the subkey's back-signature
}

// harmlessSubpackets are the types of the subpackets that gpg and sq write into
// self-signatures, and that do not affect the validity of a signing key. The numbers stand
// for algorithm preferences (11, 21, 22, 34, 39), key server preferences (23) and features
// (30).
var harmlessSubpackets = [...]byte{11, subNotation, 21, 22, 23, subPrimaryUserID, 30, 34, 39}

var errForeign = malformed("certification by another key, which only a published certificate may have")

// parseSelfSignature reads a self-signature without verifying it. It refuses every subpacket that
// it does not know, because such a subpacket might limit what the key may do.
func parseSelfSignature(data []byte, issuer fingerprint) (*selfSignature, error) {
	b, err := parseBody(data)
	if err != nil {
		return nil, err
	}
	if b.hash == hashSHA1 {
		return nil, unsuitable("self-signature with hash 2 (SHA-1); only SHA-2 is used")
	}
	if b.hash != hashSHA256 && b.hash != hashSHA384 && b.hash != hashSHA512 {
		return nil, unsuitable("self-signature with hash %d; only SHA-2 is used", b.hash)
	}
	s := &selfSignature{body: *b}
	seen := make(map[byte]bool)
	for _, area := range []struct {
		bytes  []byte
		hashed bool
	}{{b.hashed, true}, {b.unhashed, false}} {
		list, err := readSubpackets(area.bytes)
		if err != nil {
			return nil, err
		}
		for _, sub := range list {
			if seen[sub.kind] && sub.kind != subNotation {
				return nil, malformed("subpacket of type %d given twice", sub.kind)
			}
			seen[sub.kind] = true
			if err := s.applySubpacket(sub, area.hashed, issuer); err != nil {
				return nil, err
			}
		}
	}
	if !seen[subCreationTime] {
		return nil, malformed("self-signature without creation time")
	}
	return s, nil
}

// applySubpacket stores the value of one subpacket in s. Anybody can change the unhashed
// area, so it may contain only the issuer, which is merely a hint, and the subkey's
// back-signature, which is verified separately.
func (s *selfSignature) applySubpacket(sub subpacket, hashed bool, issuer fingerprint) error {
	notAllowed := func() error {
		return malformed("subpacket of type %d (hashed: %t) is not allowed in a self-signature of this key", sub.kind, hashed)
	}
	switch sub.kind {
	case subIssuer:
		if !bytes.Equal(sub.content, issuer.keyID()) {
			return errForeign
		}
		return nil
	case subIssuerFingerprint:
		if !bytes.Equal(sub.content, append([]byte{version4}, issuer[:]...)) {
			return errForeign
		}
		return nil
	case subEmbedded:
		s.embedded = sub.content
		return nil
	}
	if !hashed {
		return notAllowed()
	}
	switch {
	case sub.kind == subCreationTime && len(sub.content) == 4:
		s.created = binary.BigEndian.Uint32(sub.content)
	case sub.kind == subKeyLifetime && len(sub.content) == 4:
		s.lifetime = binary.BigEndian.Uint32(sub.content)
	case sub.kind == subKeyFlags && len(sub.content) == 1:
		s.flags = sub.content[0]
	case bytes.IndexByte(harmlessSubpackets[:], sub.kind) >= 0:
	default:
		return notAllowed()
	}
	return nil
}
