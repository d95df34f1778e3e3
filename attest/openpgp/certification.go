package openpgp

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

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
