package openpgp

import (
	"encoding/binary"
	"hash"
)

// Signature types (RFC 9580 §5.2.1).
const (
	typeBinary         = 0x00
	typeText           = 0x01
	typeCertifyFirst   = 0x10 // 0x10 to 0x13 bind a user id to a key
	typeCertify        = 0x13
	typeCertifyLast    = 0x13
	typeSubkeyBinding  = 0x18
	typePrimaryBinding = 0x19
	typeKeyRevocation  = 0x20
	typeSubRevocation  = 0x28
	typeUserRevocation = 0x30
)

// Hash algorithms (RFC 9580 §9.5). This package signs with SHA-512. [ParseCertificate] also
// accepts self-signatures with SHA-256 and SHA-384, but not with SHA-1.
const (
	hashSHA1   = 2
	hashSHA256 = 8
	hashSHA384 = 9
	hashSHA512 = 10
)

// body is the body of a version 4 signature packet (RFC 9580 §5.2.3).
type body struct {
	algorithm
	// kind is the signature type, such as typeBinary.
	kind     byte
	hash     byte
	hashed   []byte // subpackets that the signature covers
	unhashed []byte // subpackets that it does not cover, so that anybody can change them
	// digestPrefix holds the first two bytes of the signed digest.
	digestPrefix [2]byte
	raw          []byte // the signature value: its integers, padded and concatenated
}

// hashedPart returns the packet from its version to the end of the hashed subpackets.
func (b *body) hashedPart() []byte {
	part := []byte{version4, b.kind, b.id, b.hash}
	part = binary.BigEndian.AppendUint16(part, uint16(len(b.hashed)))
	return append(part, b.hashed...)
}

// finishDigest adds the hashed part and the trailer (RFC 9580 §5.2.4) to h, and returns the digest.
// h must already have hashed the signed data.
func (b *body) finishDigest(h hash.Hash) []byte {
	part := b.hashedPart()
	h.Write(part)
	h.Write(binary.BigEndian.AppendUint32([]byte{version4, 0xFF}, uint32(len(part))))
	return h.Sum(nil)
}

func (b *body) encode() []byte {
	out := b.hashedPart()
	out = binary.BigEndian.AppendUint16(out, uint16(len(b.unhashed)))
	out = append(out, b.unhashed...)
	out = append(out, b.digestPrefix[:]...)
	return b.appendValue(out, b.raw)
}

// parseBody reads a whole signature packet body. The caller must check the subpackets.
func parseBody(data []byte) (*body, error) {
	if len(data) < 4 || data[0] != version4 {
		return nil, malformed("signature is not of version 4")
	}
	a, err := algorithmByID(data[2])
	if err != nil {
		return nil, err
	}
	b := &body{algorithm: a, kind: data[1], hash: data[3]}
	rest := data[4:]
	// Each of the two subpacket areas begins with its length in two bytes.
	for _, area := range []*[]byte{&b.hashed, &b.unhashed} {
		if len(rest) < 2 {
			return nil, malformed("truncated signature")
		}
		*area, rest, err = cutAfter(rest[2:], uint64(binary.BigEndian.Uint16(rest)))
		if err != nil {
			return nil, err
		}
	}
	if len(rest) < len(b.digestPrefix) {
		return nil, malformed("truncated signature")
	}
	copy(b.digestPrefix[:], rest)
	b.raw, err = a.readValue(rest[len(b.digestPrefix):])
	if err != nil {
		return nil, err
	}
	return b, nil
}
