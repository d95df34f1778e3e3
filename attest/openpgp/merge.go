package openpgp

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrInvalidates reports that a certificate cannot replace an earlier version of itself,
// because signatures would no longer verify, or a revocation would be lost.
var ErrInvalidates = errors.New("it cannot replace the earlier version of the certificate")

// Merge returns a copy of p with the user ids and signatures that file adds to it. No
// packet is removed. The file is binary or armored, and contains another version of the
// certificate or a revocation certificate. Other certificates and other subkeys in it are
// ignored.
//
// The error wraps [ErrOtherKey] if file can be read, but nothing in it is about this
// certificate. The result must pass the checks of [ParsePublished], whose errors Merge
// returns.
func (p *Published) Merge(file []byte) (*Published, error) {
	merged, err := p.merge(file)
	if err != nil {
		return nil, fmt.Errorf("merging into certificate %s: %w", p.certificate.PrimaryFingerprint(), err)
	}
	return merged, nil
}

func (p *Published) merge(file []byte) (*Published, error) {
	certificates, err := SplitKeyring(file)
	if err != nil {
		return nil, err
	}
	merged := p.clone()
	found := false
	for _, data := range certificates {
		other, err := splitCertificate(data)
		if err != nil {
			return nil, err
		}
		byPrimary := func(s packet) bool { return issuedBy(s, p.certificate.primary.fingerprint) }
		hasSamePrimary := bytes.Equal(other.primary.body, merged.primary.body)
		// A revocation certificate contains no key, so only its issuer identifies the key
		// that it belongs to.
		isOwnRevocation := other.primary.raw == nil && slices.ContainsFunc(other.primary.signatures, byPrimary)
		if hasSamePrimary || isOwnRevocation {
			merged.mergeFrom(other)
			found = true
		}
	}
	if !found {
		return nil, fmt.Errorf("the file is about another key: %w", ErrOtherKey)
	}
	return merged.evaluate()
}

// clone returns a copy of cert into which signatures can be merged without changing cert.
func (cert certPackets) clone() certPackets {
	return certPackets{primary: cert.primary, userIDs: slices.Clone(cert.userIDs), subkeys: slices.Clone(cert.subkeys)}
}

// mergeFrom adds the user ids and signatures of another version of the certificate, but no subkeys.
func (cert *certPackets) mergeFrom(other certPackets) {
	cert.primary.mergeFrom(other.primary)
	for _, id := range other.userIDs {
		i := indexOf(cert.userIDs, id)
		if i < 0 {
			i = len(cert.userIDs)
			cert.userIDs = append(cert.userIDs, part{packet: id.packet})
		}
		cert.userIDs[i].mergeFrom(id)
	}
	for _, subkey := range other.subkeys {
		if i := indexOf(cert.subkeys, subkey); i >= 0 {
			cert.subkeys[i].mergeFrom(subkey)
		}
	}
}

func indexOf(list []part, wanted part) int {
	return slices.IndexFunc(list, func(p part) bool { return bytes.Equal(p.body, wanted.body) })
}

// mergeFrom adds the signatures of other that p lacks. It sorts all signatures by their time, so that
// the order of merges does not matter.
func (p *part) mergeFrom(other part) {
	p.signatures = slices.Clone(p.signatures)
	for _, s := range other.signatures {
		if !p.hasSignature(s) {
			p.signatures = append(p.signatures, s)
		}
	}
	slices.SortStableFunc(p.signatures, func(a, b packet) int {
		return cmp.Or(byTime(a, b), bytes.Compare(a.body, b.body))
	})
}

// hasSignature reports whether p contains signature. It compares only the signed part and
// the value, because programs frame the same signature in different ways, and add unhashed
// subpackets.
func (p *part) hasSignature(signature packet) bool {
	signed, _, value, ok := signatureAreas(signature)
	return slices.ContainsFunc(p.signatures, func(s packet) bool {
		if !ok {
			return bytes.Equal(s.body, signature.body)
		}
		return bytes.HasPrefix(s.body, signed) && bytes.HasSuffix(s.body, value)
	})
}

// CheckReplaces checks that p can replace earlier, a previous version of the certificate,
// without invalidating signatures other than by a revocation. p must have the same keys, at
// least the same period of validity, and all self-signatures and revocations of earlier.
// The error wraps [ErrOtherKey] or [ErrInvalidates].
//
// The old self-signatures are needed because Sequoia's verifier sqv checks a signature
// against the self-signature that was the newest when the signature was made.
func (p *Published) CheckReplaces(earlier *Published) error {
	c, was := p.certificate, earlier.certificate
	if c.primary.fingerprint != was.primary.fingerprint || c.signing.fingerprint != was.signing.fingerprint {
		return fmt.Errorf("key %s is %w %s", c.Fingerprint(), ErrOtherKey, was.Fingerprint())
	}
	// Each signature that the primary key made in earlier must be on the same part of p.
	all := slices.Concat([]part{p.primary}, p.userIDs, p.subkeys)
	for _, old := range slices.Concat([]part{earlier.primary}, earlier.userIDs, earlier.subkeys) {
		i := indexOf(all, old)
		for _, s := range old.signatures {
			if !issuedBy(s, was.primary.fingerprint) {
				continue // no signature depends on a certification by another key
			}
			if i >= 0 && all[i].hasSignature(s) {
				continue
			}
			if revokesKey(s) {
				return fmt.Errorf("%w: it lacks the revocation", ErrInvalidates)
			}
			return fmt.Errorf("%w: it lacks a self-signature, without which earlier signatures are invalid", ErrInvalidates)
		}
	}
	if c.validFrom.After(was.validFrom) {
		return fmt.Errorf("%w: signatures before %s would be invalid", ErrInvalidates, c.validFrom.Format(time.RFC3339))
	}
	expiresEarlier := !c.expires.IsZero() && (was.expires.IsZero() || c.expires.Before(was.expires))
	if expiresEarlier {
		return fmt.Errorf("%w: it shortens the validity to %s", ErrInvalidates, c.expires.Format(time.RFC3339))
	}
	return nil
}
