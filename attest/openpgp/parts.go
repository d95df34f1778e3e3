package openpgp

import (
	"fmt"
	"time"
)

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
