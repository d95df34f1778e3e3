package openpgp

import (
	"bytes"
	"crypto"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// NewCertificate describes a new certificate for [Certify].
type NewCertificate struct {
	// UserID names the holder, by convention "Name <address>": one line of
	// UTF-8 of at most [MaxUserID] bytes.
	UserID string
	// Created is the creation time of the key, in whole seconds. It determines the
	// fingerprint, so it can never be changed. Signatures cannot be older.
	Created time.Time
	// Lifetime is the time from Created until the certificate expires, in whole seconds. Zero
	// means that it never expires.
	Lifetime time.Duration
}

// Certify creates a certificate whose single key both certifies the user id and signs
// files. key must be Ed25519, or RSA with [RSABits] bits. Certify calls key.Sign once.
// Equal arguments give equal certificates.
func Certify(n NewCertificate, key crypto.Signer) (*Certificate, error) {
	c, err := certify(n, key)
	if err != nil {
		return nil, fmt.Errorf("making OpenPGP certificate: %w", err)
	}
	return c, nil
}

func certify(n NewCertificate, key crypto.Signer) (*Certificate, error) {
	if err := checkUserID(n.UserID); err != nil {
		return nil, err
	}
	created, err := encodeTime(n.Created)
	if err != nil {
		return nil, err
	}
	if n.Lifetime < 0 || n.Lifetime%time.Second != 0 || int64(n.Lifetime/time.Second) > math.MaxUint32-int64(created) {
		return nil, malformed("lifetime %s is not whole seconds that end before 2106", n.Lifetime)
	}
	primary, err := newPublicKey(key.Public(), created)
	if err != nil {
		return nil, err
	}

	if primary.id == algorithmRSA && primary.width != RSABits/8 {
		return nil, malformed("RSA key of %d bits; a new one has %d", 8*primary.width, RSABits)
	}

	subpackets := appendSubpacket(nil, subKeyFlags, []byte{flagCertify | flagSign})
	if n.Lifetime > 0 {
		lifetime := uint32(n.Lifetime / time.Second)
		subpackets = appendSubpacket(subpackets, subKeyLifetime, binary.BigEndian.AppendUint32(nil, lifetime))
	}
	subpackets = appendSubpacket(subpackets, subPrimaryUserID, []byte{1})
	signature, err := primary.signKeyData(key, typeCertify, n.Created, subpackets, userIDPrefix(primary, []byte(n.UserID)))
	if err != nil {
		return nil, err
	}

	raw := appendPacket(nil, tagPublicKey, primary.body)
	raw = appendPacket(raw, tagUserID, []byte(n.UserID))
	return parseCertificate(append(raw, signature.raw...))
}

// signKeyData makes and verifies a signature of type kind over signedData, the hash input
// for a key or for a key and its user id. key must be the private key for p. The signature
// is dated at, and its hashed area holds the time and the issuer, followed by subpackets.
func (p publicKey) signKeyData(key crypto.Signer, kind byte, at time.Time, subpackets, signedData []byte) (packet, error) {
	if !p.belongsTo(key) {
		return packet{}, ErrOtherKey
	}
	created, err := encodeTime(at)
	if err != nil {
		return packet{}, err
	}
	if created < p.created {
		return packet{}, fmt.Errorf("%w: the key is from %s; check the clock", ErrNotValidThen, decodeTime(p.created).Format(time.RFC3339))
	}
	b := body{algorithm: p.algorithm, kind: kind, hash: hashSHA512}
	b.hashed = append(appendIdentity(nil, created, p.fingerprint), subpackets...)
	h := sha512.New()
	h.Write(signedData)
	if err := b.sign(p, key, h); err != nil {
		return packet{}, err
	}
	raw := appendPacket(nil, tagSignature, b.encode())
	// Verify the result, because a faulty device can return a wrong value.
	h.Reset()
	h.Write(signedData)
	if err := verifyWithGoCrypto(p, raw, h); err != nil {
		return packet{}, fmt.Errorf("checking the signature that the key returned: %w: %w", ErrBadSignature, err)
	}
	signature, _, err := readPacket(raw)
	return signature, err
}

// userIDPrefix returns the hash input for a signature over key and its user id: the key,
// the byte 0xB4, the id's length and the id (RFC 9580 §5.2.4).
func userIDPrefix(key publicKey, id []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(key.hashPrefix(), 0xB4), uint32(len(id))), id...)
}

func checkUserID(id string) error {
	if id == "" || len(id) > MaxUserID || !isOneLine(id) {
		return malformed("user id is not one line of UTF-8 of 1 to %d bytes", MaxUserID)
	}
	return nil
}

// ErrSubkey reports that a certificate's expiry cannot be postponed because it signs with a
// subkey. Only its primary key, which is kept elsewhere, can do that.
var ErrSubkey = errors.New("a subkey cannot extend its certificate")

// CheckExtend makes those checks of [Published.Extend] that need no private key: c must
// expire before until, sign with its primary key, and have room for more self-signatures.
func (c *Certificate) CheckExtend(until time.Time) error {
	_, err := c.draftExtension(until)
	return err
}

// Extend returns a copy of p that expires at until, which must be later than the current
// expiry and have no fraction of a second. If until is zero, the copy never expires. Extend
// adds one self-signature to each user id that is not revoked, calls key.Sign once for
// each, and keeps the earlier self-signatures.
//
// The new self-signatures are dated now, or one second before the old expiry if that has
// passed. Without this backdating, Sequoia's verifier sqv would refuse a signature over a
// file whose date, the time of its decision, lies between the old expiry and now. In both
// cases they are dated at least one second after the newest existing self-signature.
//
// The error wraps [ErrSubkey] if the certificate signs with a subkey, and [ErrOtherKey] if
// key is not the primary key.
func (p *Published) Extend(key crypto.Signer, now, until time.Time) (*Published, error) {
	extended, err := p.extend(key, now, until)
	if err != nil {
		return nil, fmt.Errorf("extending certificate %s: %w", p.certificate.PrimaryFingerprint(), err)
	}
	return extended, nil
}

func (p *Published) extend(key crypto.Signer, now, until time.Time) (*Published, error) {
	c := p.certificate
	drafts, err := c.draftExtension(until)
	if err != nil {
		return nil, err
	}
	created := now.Truncate(time.Second)
	if !created.Before(c.expires) {
		created = c.expires.Add(-time.Second)
	}
	if !created.After(c.renewed) { // the newest self-signature applies, so the new one must be later than the last
		created = c.renewed.Add(time.Second)
	}
	added := certPackets{primary: part{packet: p.primary.packet}}
	for _, d := range drafts {
		s, err := c.primary.signKeyData(key, typeCertify, created, d.subpackets, userIDPrefix(c.primary, d.userID.body))
		if err != nil {
			return nil, err
		}
		added.userIDs = append(added.userIDs, part{packet: d.userID, signatures: []packet{s}})
	}
	return p.merge(added.encode())
}

// selfSignatureDraft is a self-signature that still lacks its time, issuer and signature
// value.
type selfSignatureDraft struct {
	userID     packet
	subpackets []byte
}

// draftExtension returns drafts of the self-signatures that extend c to until, one for each
// user id. Each has the hashed subpackets of the user id's newest self-signature, with a
// new lifetime.
func (c *Certificate) draftExtension(until time.Time) ([]selfSignatureDraft, error) {
	var lifetime uint32 // zero for no expiry
	if !until.IsZero() {
		expiry, err := encodeTime(until)
		if err != nil {
			return nil, err
		}
		lifetime = expiry - c.primary.created
	}
	switch {
	case c.expires.IsZero():
		return nil, errors.New("it never expires, and a date would shorten its validity")
	case !until.IsZero() && !until.After(c.expires):
		return nil, fmt.Errorf("it is valid until %s already; choose a later date", c.expires.Format(time.DateOnly))
	case c.signing.fingerprint != c.primary.fingerprint:
		return nil, ErrSubkey
	}
	p, err := readParts(c.raw)
	if err != nil {
		return nil, err
	}
	var drafts []selfSignatureDraft
	size := len(c.raw)
	for _, id := range p.userIDs {
		_, newest, err := verifySelfSignatures(id, c.primary, c.primary, c.verifyUserID)
		if err != nil {
			return nil, err
		}
		subpackets, err := newest.withLifetime(lifetime)
		if err != nil {
			return nil, err
		}
		const framing = 64 // the packet's header and lengths, time and issuer, in bytes
		// The signature value consists of a number of integers of one width.
		size += framing + len(subpackets) + c.primary.integers*c.primary.width
		if len(id.signatures) >= maxSelfSignatures || size > MaxCertificate {
			return nil, fmt.Errorf("it has no room for more self-signatures (at most %d for each user id, and %d bytes); rotate to a new key", maxSelfSignatures, MaxCertificate)
		}
		drafts = append(drafts, selfSignatureDraft{id.packet, subpackets})
	}
	return drafts, nil
}

// withLifetime returns the hashed subpackets of s without time and issuer, and with the
// given lifetime, in seconds from the creation of the key. It states no lifetime if that is zero.
func (s *selfSignature) withLifetime(lifetime uint32) ([]byte, error) {
	list, err := readSubpackets(s.hashed)
	if err != nil {
		return nil, err
	}
	var out []byte
	if lifetime != 0 {
		out = appendSubpacket(out, subKeyLifetime, binary.BigEndian.AppendUint32(nil, lifetime))
	}
	for _, sub := range list {
		switch sub.kind {
		case subCreationTime, subIssuer, subIssuerFingerprint, subKeyLifetime:
		default:
			out = appendSubpacket(out, sub.kind, sub.content)
		}
	}
	return out, nil
}

// AddCertification returns a copy of p in which the primary key of certifier certifies each
// user id that is not revoked, as gpg --sign-key does. It calls key.Sign once for each of
// them. The error wraps [ErrOtherKey] if key is not the primary key of certifier.
func (p *Published) AddCertification(certifier *Certificate, key crypto.Signer, created time.Time) (*Published, error) {
	c := p.certificate
	added := certPackets{primary: part{packet: p.primary.packet}}
	for _, id := range p.userIDs {
		// c.userIDs has only the user ids that are not revoked.
		if !slices.Contains(c.userIDs, string(id.body)) {
			continue
		}
		s, err := certifier.primary.signKeyData(key, typeCertify, created, nil, userIDPrefix(c.primary, id.body))
		if err != nil {
			return nil, fmt.Errorf("certifying %s with %s: %w", c.PrimaryFingerprint(), certifier.PrimaryFingerprint(), err)
		}
		added.userIDs = append(added.userIDs, part{packet: id.packet, signatures: []packet{s}})
	}
	return p.Merge(added.encode())
}

// Certifier is the certificate of a person who may certify other keys. It may use any
// algorithm that go-crypto supports.
type Certifier struct {
	Fingerprint string // of the primary key
	UserID      string // the primary user id; it may contain any characters
	Valid       bool   // neither expired nor revoked at the time given to [ReadCertifiers]

	key *pgp.PublicKey
}

// ReadCertifiers parses one or more certificates, binary or armored, and determines whether
// each is valid at the time now. Errors wrap [ErrMalformed].
func ReadCertifiers(data []byte, now time.Time) ([]Certifier, error) {
	certificates, err := SplitKeyring(data)
	if err != nil {
		return nil, err
	}
	var list []Certifier
	for _, certificate := range certificates {
		entities, err := gocrypto.ReadKeyRing(bytes.NewReader(certificate))
		if err != nil {
			return nil, fmt.Errorf("reading keyring: %w", malformed("%w", err))
		}
		for _, e := range entities {
			c := Certifier{Fingerprint: fingerprintOf(e.PrimaryKey), key: e.PrimaryKey}
			if id := e.PrimaryIdentity(); id != nil && id.SelfSignature != nil {
				c.UserID = id.Name
				c.Valid = !e.Revoked(now) && !id.Revoked(now) && !e.PrimaryKey.KeyExpired(id.SelfSignature, now) && !id.SelfSignature.SigExpired(now)
			}
			list = append(list, c)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("reading keyring: %w", malformed("no certificate"))
	}
	return list, nil
}

// CertifiedBy reports whether certifier.Valid is true, and certifier's primary key
// certifies an unrevoked user id of p at the time now. Of the certifier's signatures on
// that user id, only the newest that verifies and is not dated after now counts. That
// signature must use SHA-2, must not have expired, and must be neither a revocation nor a
// persona certification (type 0x11), which asserts no check. A certificate cannot certify
// itself.
func (p *Published) CertifiedBy(certifier Certifier, now time.Time) bool {
	subject, err := p.certificate.primary.toGoCrypto()
	if err != nil || !certifier.Valid || certifier.key == nil || bytes.Equal(certifier.key.Fingerprint, subject.Fingerprint) {
		return false
	}
	return slices.ContainsFunc(p.userIDs, func(id part) bool {
		s := newestCertification(certifier.key, subject, id, now)
		return slices.Contains(p.certificate.userIDs, string(id.body)) && s != nil && !s.SigExpired(now) &&
			slices.Contains([]pgp.SignatureType{pgp.SigTypeGenericCert, pgp.SigTypeCasualCert, pgp.SigTypePositiveCert}, s.SigType) &&
			slices.Contains([]crypto.Hash{crypto.SHA224, crypto.SHA256, crypto.SHA384, crypto.SHA512}, s.Hash)
	})
}

// newestCertification returns the newest certification or revocation that key made on the
// user id id of subject up to the time now, or nil. It skips signatures that do not verify.
// If a revocation and a certification have the same time, the revocation wins.
func newestCertification(key, subject *pgp.PublicKey, id part, now time.Time) (newest *pgp.Signature) {
	for _, p := range id.signatures {
		s, err := parseWithGoCrypto[*pgp.Signature](p.raw)
		if err != nil || s.CreationTime.After(now) || key.VerifyUserIdSignature(string(id.body), subject, s) != nil {
			continue
		}
		if newest == nil || s.CreationTime.After(newest.CreationTime) ||
			s.CreationTime.Equal(newest.CreationTime) && s.SigType == pgp.SigTypeCertificationRevocation {
			newest = s
		}
	}
	return newest
}
