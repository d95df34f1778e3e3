package openpgp

import (
	"bytes"
	"encoding/binary"
)

// selfSignature is a parsed signature by which a certificate's primary key binds a user id
// or a subkey. It also represents a back-signature, by which a subkey confirms that it
// belongs to the primary key.
type selfSignature struct {
	body
	// Unix time of the signature
	created uint32
	// key flags: what the key may be used for, such as signing
	flags    byte
	lifetime uint32 // seconds from the key's creation to its expiry; 0 means never
	embedded []byte // body of the subkey's back-signature
}

// harmlessSubpackets are the types of the subpackets that gpg and sq write into
// self-signatures, and that do not affect the validity of a signing key. The numbers stand
// for algorithm preferences (11, 21, 22, 34, 39), key server preferences (23) and features
// (30).
var harmlessSubpackets = [...]byte{11, subNotation, 21, 22, 23, subPrimaryUserID, 30, 34, 39}

var errForeign = malformed("certification by another key, which only a published certificate may have")

// parseSelfSignature reads a self-signature without verifying it. It refuses every subpacket that
// it does not know, because such a subpacket might limit what the key may do.
func parseSelfSignature(data []byte, issuer fingerprint) (*selfSignature, error) {
	b, err := parseBody(data)
	if err != nil {
		return nil, err
	}
	if b.hash == hashSHA1 {
		return nil, unsuitable("self-signature with hash 2 (SHA-1); only SHA-2 is used")
	}
	if b.hash != hashSHA256 && b.hash != hashSHA384 && b.hash != hashSHA512 {
		return nil, unsuitable("self-signature with hash %d; only SHA-2 is used", b.hash)
	}
	s := &selfSignature{body: *b}
	seen := make(map[byte]bool)
	for _, area := range []struct {
		bytes  []byte
		hashed bool
	}{{b.hashed, true}, {b.unhashed, false}} {
		list, err := readSubpackets(area.bytes)
		if err != nil {
			return nil, err
		}
		for _, sub := range list {
			if seen[sub.kind] && sub.kind != subNotation {
				return nil, malformed("subpacket of type %d given twice", sub.kind)
			}
			seen[sub.kind] = true
			if err := s.applySubpacket(sub, area.hashed, issuer); err != nil {
				return nil, err
			}
		}
	}
	if !seen[subCreationTime] {
		return nil, malformed("self-signature without creation time")
	}
	return s, nil
}

// applySubpacket stores the value of one subpacket in s. Anybody can change the unhashed
// area, so it may contain only the issuer, which is merely a hint, and the subkey's
// back-signature, which is verified separately.
func (s *selfSignature) applySubpacket(sub subpacket, hashed bool, issuer fingerprint) error {
	notAllowed := func() error {
		return malformed("subpacket of type %d (hashed: %t) is not allowed in a self-signature of this key", sub.kind, hashed)
	}
	switch sub.kind {
	case subIssuer:
		if !bytes.Equal(sub.content, issuer.keyID()) {
			return errForeign
		}
		return nil
	case subIssuerFingerprint:
		if !bytes.Equal(sub.content, append([]byte{version4}, issuer[:]...)) {
			return errForeign
		}
		return nil
	case subEmbedded:
		s.embedded = sub.content
		return nil
	}
	if !hashed {
		return notAllowed()
	}
	switch {
	case sub.kind == subCreationTime && len(sub.content) == 4:
		s.created = binary.BigEndian.Uint32(sub.content)
	case sub.kind == subKeyLifetime && len(sub.content) == 4:
		s.lifetime = binary.BigEndian.Uint32(sub.content)
	case sub.kind == subKeyFlags && len(sub.content) == 1:
		s.flags = sub.content[0]
	case bytes.IndexByte(harmlessSubpackets[:], sub.kind) >= 0:
	default:
		return notAllowed()
	}
	return nil
}
