package openpgp

import (
	"bytes"
	"slices"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// readablePackets returns the certificate in data without the packets that gpg ignores but
// that would make go-crypto refuse the whole certificate. These are subkeys that cannot be
// parsed or have no binding (the primary key's signature on them), and misplaced
// signatures, which old key servers added. It also omits pictures and unsigned user ids.
//
// A revocation of the primary key is kept wherever it occurs. If a subkey is omitted, so
// are its signatures.
func readablePackets(data []byte) ([]byte, error) {
	var parts []part
	for len(data) > 0 {
		p, rest, err := readPacket(data)
		if err != nil {
			return nil, err
		}
		data = rest
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, errSecretKey
		case (p.tag == tagPublicKey) != (parts == nil): // the first packet, and no other, must be a primary key
			return nil, malformed("not exactly one certificate")
		case p.tag == tagSignature:
			owner := &parts[len(parts)-1]
			if signatureType(p.body) == typeKeyRevocation {
				owner = &parts[0]
			}
			owner.signatures = append(owner.signatures, p)
		case slices.Contains([]byte{tagPublicKey, tagUserID, tagUserAttribute, tagPublicSubkey}, p.tag):
			parts = append(parts, part{packet: p})
		}
	}

	// Keep the primary key, and each other part that can be parsed and has a signature
	// left.
	var readable []byte
	for _, p := range parts {
		if _, err := pgp.Read(bytes.NewReader(p.raw)); err != nil {
			if p.tag == tagPublicKey {
				return nil, malformed("primary key: %w", err)
			}
			continue
		}
		signatures, err := p.readableSignatures()
		if err != nil {
			return nil, err
		}
		if p.tag == tagPublicKey || signatures != nil {
			readable = append(append(readable, p.raw...), signatures...)
		}
	}
	return readable, nil
}

// signatureTypes maps a packet tag to the signature types that may follow that packet (RFC
// 9580 §5.2.1).
var signatureTypes = map[byte][]pgp.SignatureType{
	tagPublicKey:    {pgp.SigTypeDirectSignature, pgp.SigTypeKeyRevocation},
	tagUserID:       {pgp.SigTypeGenericCert, pgp.SigTypePersonaCert, pgp.SigTypeCasualCert, pgp.SigTypePositiveCert, pgp.SigTypeCertificationRevocation},
	tagPublicSubkey: {pgp.SigTypeSubkeyBinding, pgp.SigTypeSubkeyRevocation},
}

// readableSignatures returns the signatures of p that go-crypto can parse and that belong
// to this kind of part. It returns nil for a subkey without a binding. A revocation of a
// key that is unparsable or follows the wrong kind of part is an error, because without it
// the key would seem valid.
func (p part) readableSignatures() ([]byte, error) {
	var readable []byte
	// Only a subkey needs a binding, so other parts count as bound from the start.
	bound := p.tag != tagPublicSubkey
	for _, s := range p.signatures {
		kind := signatureType(s.body)
		_, err := pgp.Read(bytes.NewReader(s.raw))
		switch {
		case err == nil && slices.Contains(signatureTypes[p.tag], pgp.SignatureType(kind)):
			readable = append(readable, s.raw...)
			bound = bound || kind == typeSubkeyBinding
		case kind == typeKeyRevocation || kind == typeSubRevocation:
			return nil, malformed("a revocation is misplaced or cannot be read")
		}
	}
	if !bound {
		return nil, nil
	}
	return readable, nil
}

// signatureType reads the type from the body of a signature, or returns 0 if the body is
// too short. Before version 4, a length byte comes between the version and the type.
func signatureType(body []byte) byte {
	switch {
	case len(body) < 3:
		return 0
	case body[0] < 4:
		return body[2]
	default:
		return body[1]
	}
}
