package openpgp

import (
	"crypto"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrSubkey says that a certificate signs with a subkey. Its primary key is then elsewhere, and
// only that one can extend it.
var ErrSubkey = errors.New("a subkey cannot extend its certificate")

// CheckExtend returns the error with which [Published.Extend] would refuse a date, without the key.
func (c *Certificate) CheckExtend(until time.Time) error {
	_, err := c.draftExtension(until)
	return err
}

// Extend returns the certificate with a later expiry, in whole seconds. It adds one self-signature
// to each user id, for each of which it calls the key, and keeps the earlier ones.
//
// The self-signatures are dated now. If the certificate has expired, they are dated a second
// before that: a signature has the time of its decision, which may lie in between, and sqv
// would refuse it.
//
// The error wraps [ErrOtherKey] if key is not the primary key, or [ErrSubkey].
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
	if !created.After(c.renewed) { // the newest one applies, so it must be the only one of its second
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

// selfSignatureDraft is a self-signature without time, issuer and value.
type selfSignatureDraft struct {
	userID     packet
	subpackets []byte
}

// draftExtension returns the self-signatures that extend the certificate. They say what the newest
// ones say, except for the expiry.
func (c *Certificate) draftExtension(until time.Time) ([]selfSignatureDraft, error) {
	end, err := encodeTime(until)
	switch {
	case err != nil:
		return nil, err
	case c.expires.IsZero():
		return nil, fmt.Errorf("it never expires, and %s would shorten its validity", until.Format(time.DateOnly))
	case !until.After(c.expires):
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
		_, last, err := verifySelfSignatures(id, c.primary, c.primary, c.verifyUserID)
		if err != nil {
			return nil, err
		}
		subpackets, err := last.withLifetime(end - c.primary.created)
		if err != nil {
			return nil, err
		}
		const framing = 64 // the packet's header and lengths, time and issuer
		size += framing + len(subpackets) + c.primary.integers*c.primary.width
		if len(id.signatures) >= maxSelfSignatures || size > MaxCertificate {
			return nil, fmt.Errorf("it has no room for more self-signatures (at most %d for each user id, and %d bytes); rotate to a new key", maxSelfSignatures, MaxCertificate)
		}
		drafts = append(drafts, selfSignatureDraft{id.packet, subpackets})
	}
	return drafts, nil
}

// withLifetime returns the hashed subpackets with another lifetime, and without time and issuer.
func (s *selfSignature) withLifetime(lifetime uint32) ([]byte, error) {
	list, err := readSubpackets(s.hashed)
	if err != nil {
		return nil, err
	}
	out := appendSubpacket(nil, subKeyLifetime, binary.BigEndian.AppendUint32(nil, lifetime))
	for _, sub := range list {
		switch sub.kind {
		case subCreationTime, subIssuer, subIssuerFingerprint, subKeyLifetime:
		default:
			out = appendSubpacket(out, sub.kind, sub.content)
		}
	}
	return out, nil
}
