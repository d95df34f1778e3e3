package openpgp

import (
	"bytes"
	"slices"
)

// Revocations are binary signatures that claim to revoke a primary key or a subkey. They may come
// from anywhere: [Published.WithRevocations] verifies them.
type Revocations [][]byte

// Collect adds the revocations in a keyring, a certificate or a revocation certificate, binary or
// armored. A file that is none of these has none.
func (r *Revocations) Collect(file []byte) {
	for _, w := range cutKeyring(file) {
		for _, key := range slices.Concat([]part{w.primary}, w.subkeys) {
			for _, s := range key.signatures {
				if revokesKey(s) && !slices.ContainsFunc(*r, func(known []byte) bool { return bytes.Equal(known, s.raw) }) {
					*r = append(*r, s.raw)
				}
			}
		}
	}
}

// WithRevocations returns the certificate with those of the revocations by which its primary key
// revokes itself or the signing subkey. It returns p if that adds none. Unlike [Published.Merge] it
// cannot fail, so nothing else in a file keeps a revocation from counting.
func (p *Published) WithRevocations(all Revocations) *Published {
	for _, raw := range all {
		if s, _, err := readPacket(raw); err == nil && revokesKey(s) {
			p = p.withRevocation(s)
		}
	}
	return p
}

func (p *Published) withRevocation(s packet) *Published {
	if claimed(s, subIssuer) != nil && !issuedBy(s, p.certificate.primary.fingerprint) {
		return p // most are about other keys, and need not be verified
	}
	w := p.clone()
	key := &w.primary
	if ofType(typeSubRevocation)(s) && len(w.subkeys) > 0 {
		key = &w.subkeys[0]
	}
	if key.has(s) {
		return p
	}
	key.take(part{signatures: []packet{s}})
	revocation, err := w.revocation(p.certificate)
	if err != nil {
		return p
	}
	return &Published{whole: w, certificate: p.certificate, revocation: revocation}
}

func revokesKey(s packet) bool { return ofType(typeKeyRevocation)(s) || ofType(typeSubRevocation)(s) }
