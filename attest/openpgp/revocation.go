package openpgp

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"time"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Reason is the reason for the revocation of a key (RFC 9580 §5.2.3.31).
type Reason byte

// The reasons for the revocation of a key.
const (
	Unspecified Reason = 0
	Superseded  Reason = 1
	Compromised Reason = 2
	Retired     Reason = 3
)

// String returns the name of the constant in lower case. An unknown reason is "unspecified".
func (r Reason) String() string {
	switch r {
	case Superseded:
		return "superseded"
	case Compromised:
		return "compromised"
	case Retired:
		return "retired"
	default:
		return "unspecified"
	}
}

// KeepsEarlier reports whether signatures from before the revocation stay valid.
func (r Reason) KeepsEarlier() bool { return r == Superseded || r == Retired }

// Revocation holds the time and the reason of a key's revocation.
type Revocation struct {
	Created time.Time // whole seconds
	Reason  Reason
}

// Revoke returns an armored revocation certificate for c, for gpg --import and
// [Published.Merge]. It calls key.Sign once. The error wraps [ErrOtherKey] if key is not
// the primary key.
func Revoke(c *Certificate, key crypto.Signer, r Revocation) ([]byte, error) {
	reason := appendSubpacket(nil, subRevocationReason, []byte{byte(r.Reason)})
	signature, err := c.primary.signKeyData(key, typeKeyRevocation, r.Created, reason, c.primary.hashPrefix())
	if err != nil {
		return nil, fmt.Errorf("revoking certificate %s: %w", c.PrimaryFingerprint(), err)
	}
	return encodeArmor(blockCertificate, signature.raw), nil
}

// worstRevocation verifies the revocations of the primary key and the signing subkey, and
// returns the revocation that invalidates the most signatures, or nil if there is none.
func (cert certPackets) worstRevocation(c *Certificate) (*Revocation, error) {
	signatures := slices.Clone(cert.primary.signatures)
	if i := slices.IndexFunc(signatures, func(s packet) bool { return !ofType(typeKeyRevocation)(s) }); i >= 0 {
		return nil, misplacedError(signatures[i])
	}
	for _, subkey := range cert.subkeys {
		for _, s := range subkey.signatures {
			if ofType(typeSubRevocation)(s) {
				signatures = append(signatures, s)
			}
		}
	}
	var worst *Revocation
	for _, s := range signatures {
		r, err := c.verifyRevocation(s)
		if err != nil {
			return nil, err
		}
		if worst == nil || r.invalidatesMoreThan(*worst) {
			worst = &r
		}
	}
	return worst, nil
}

// invalidatesMoreThan reports whether r invalidates signatures that other leaves valid.
func (r Revocation) invalidatesMoreThan(other Revocation) bool {
	if !other.Reason.KeepsEarlier() {
		return false // other already invalidates all signatures
	}
	return !r.Reason.KeepsEarlier() || r.Created.Before(other.Created)
}

// RevokedKey verifies one binary signature by which the primary key revokes itself or the signing
// subkey, and returns the fingerprint of the revoked key. Errors wrap [ErrMalformed] or
// [ErrBadSignature].
func (c *Certificate) RevokedKey(signature []byte) (string, error) {
	s, rest, err := readPacket(signature)
	if err != nil {
		return "", fmt.Errorf("revocation: %w", err)
	}
	if s.tag != tagSignature || !revokesKey(s) || len(rest) > 0 {
		return "", malformed("revocation is not one signature that revokes a key")
	}
	if _, err := c.verifyRevocation(s); err != nil {
		return "", err
	}
	if ofType(typeKeyRevocation)(s) {
		return c.PrimaryFingerprint(), nil
	}
	return c.Fingerprint(), nil
}

func (c *Certificate) verifyRevocation(p packet) (Revocation, error) {
	primary, s, err := toGoCryptoPair(c.primary, p.raw)
	if err != nil {
		return Revocation{}, err
	}
	signing, err := c.signing.toGoCrypto()
	if err != nil {
		return Revocation{}, err
	}
	if s.SigType == pgp.SigTypeKeyRevocation {
		err = primary.VerifyRevocationSignature(s)
	} else {
		err = primary.VerifySubkeyRevocationSignature(s, signing)
	}
	if err != nil {
		return Revocation{}, fmt.Errorf("revocation: %w: %w", ErrBadSignature, err)
	}
	r := Revocation{Created: s.CreationTime.UTC()}
	if s.RevocationReason != nil {
		r.Reason = Reason(*s.RevocationReason)
	}
	return r, nil
}

// isUserIDRevoked reports whether the self-signatures of id include a revocation. It
// returns an error if the first revocation does not verify.
func isUserIDRevoked(primary publicKey, id part) (bool, error) {
	i := slices.IndexFunc(id.signatures, ofType(typeUserRevocation))
	if i < 0 {
		return false, nil
	}
	key, s, err := toGoCryptoPair(primary, id.signatures[i].raw)
	if err != nil {
		return false, err
	}
	if err := key.VerifyUserIdSignature(string(id.body), key, s); err != nil {
		return false, fmt.Errorf("revocation of a user id: %w: %w", ErrBadSignature, err)
	}
	return true, nil
}

// Revocations holds binary signatures that claim to revoke a primary key or a subkey. They
// may come from untrusted sources, because [Published.WithRevocations] verifies them.
type Revocations [][]byte

// Collect adds to r the key and subkey revocations in file that r lacks. file may be a
// keyring, a certificate or a revocation certificate, binary or armored, or a concatenation
// of such files. Collect also finds an armored revocation next to a damaged certificate. It
// ignores a file of more than [MaxKeyring] bytes.
func (r *Revocations) Collect(file []byte) {
	if len(file) > MaxKeyring {
		return
	}
	for _, p := range salvagePackets(file) {
		isSame := func(known []byte) bool { return bytes.Equal(known, p.raw) }
		if p.tag == tagSignature && revokesKey(p) && !slices.ContainsFunc(*r, isSame) {
			*r = append(*r, bytes.Clone(p.raw))
		}
	}
}

// WithRevocations returns p with those revocations in all by which its primary key validly
// revokes itself or the signing subkey. It returns p itself if that adds nothing. Unlike
// [Published.Merge] it cannot fail, so other content of a file cannot prevent a revocation
// from taking effect.
func (p *Published) WithRevocations(all Revocations) *Published {
	for _, raw := range all {
		if s, _, err := readPacket(raw); err == nil && revokesKey(s) {
			p = p.withRevocation(s)
		}
	}
	return p
}

func (p *Published) withRevocation(s packet) *Published {
	// Most revocations are about other keys. Comparing the issuer saves the time to verify them.
	if claimedSubpacket(s, subIssuer) != nil && !issuedBy(s, p.certificate.primary.fingerprint) {
		return p
	}
	updated := p.clone()
	key := &updated.primary
	if ofType(typeSubRevocation)(s) && len(updated.subkeys) > 0 {
		// A Published has at most one subkey, the signing subkey.
		key = &updated.subkeys[0]
	}
	if key.hasSignature(s) {
		return p
	}
	key.mergeFrom(part{signatures: []packet{s}})
	revocation, err := updated.worstRevocation(p.certificate)
	if err != nil {
		// The signature is forged, or revokes another key. It was added only to the copy,
		// so p is unchanged.
		return p
	}
	return &Published{certPackets: updated, certificate: p.certificate, revocation: revocation}
}

func revokesKey(s packet) bool { return ofType(typeKeyRevocation)(s) || ofType(typeSubRevocation)(s) }
