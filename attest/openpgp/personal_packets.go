package openpgp

import (
	"bytes"
	"encoding/binary"
	"slices"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// readablePackets returns the certificate in data without the packets that gpg ignores but
// that would make go-crypto refuse the whole certificate. These are subkeys that cannot be
// parsed or have no binding (the primary key's signature on them), and misplaced
// signatures, which old key servers added. It also omits pictures and unsigned user ids.
//
// A revocation of the primary key is kept wherever it occurs. If a subkey is omitted, so
// are its signatures. A misplaced revocation of a subkey is an error.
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

	if parts == nil {
		return nil, malformed("not exactly one certificate")
	}
	primary, err := parseKeyPart(parts[0])
	if err != nil {
		return nil, malformed("primary key: %w", err)
	}

	// Keep the primary key, and each other part that can be parsed and has a signature
	// left.
	var readable []byte
	for _, p := range parts {
		var signatures []byte
		if _, err := pgp.Read(bytes.NewReader(p.raw)); err == nil {
			if signatures, err = p.readableSignatures(); err != nil {
				return nil, err
			}
		}
		switch {
		case p.tag == tagPublicKey || signatures != nil:
			readable = append(append(readable, p.raw...), signatures...)
		case p.hasForeignRevocation(primary):
			return nil, errMisplacedRevocation
		}
	}
	return readable, nil
}

var errMisplacedRevocation = malformed("a revocation is misplaced or cannot be read")

// hasForeignRevocation reports whether a subkey revocation follows p that is not the
// signature of primary on p. Omitting p would then lose the revocation of another subkey.
// p need not be a key that go-crypto can parse.
func (p part) hasForeignRevocation(primary *pgp.PublicKey) bool {
	// This is how a key enters a signature's hash (RFC 9580 §5.2.4).
	signed := publicKey{body: p.body}.hashPrefix()
	if primary.Version == version6 {
		signed = append(binary.BigEndian.AppendUint32([]byte{0x9b}, uint32(len(p.body))), p.body...)
	}
	for _, candidate := range p.signatures {
		if signatureType(candidate.body) != typeSubRevocation {
			continue
		}
		s, err := parseWithGoCrypto[*pgp.Signature](candidate.raw)
		if err != nil {
			return true
		}
		digest, err := s.PrepareVerify()
		if err != nil || primary.SerializeForHash(digest) != nil {
			return true
		}
		digest.Write(signed)
		if primary.VerifySignature(digest, s) != nil {
			return true
		}
	}
	return false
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
			return nil, errMisplacedRevocation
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
