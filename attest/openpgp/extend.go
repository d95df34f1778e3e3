package openpgp

import (
	"crypto"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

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
