package openpgp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"
)

// Kind is the form of an OpenPGP signature: [DetachedBinary] or [Cleartext].
type Kind string

// DetachedBinary is a signature over the bytes of a file (type 0x00), stored in a file of
// its own.
const DetachedBinary Kind = "detached-binary"

// typeOctet returns the signature type that stands for the kind.
func (k Kind) typeOctet() byte {
	if k == Cleartext {
		return typeText
	}
	return typeBinary
}

// MaxSignature is the size limit of a binary signature in bytes. pacman's repo-add has the same limit.
const MaxSignature = 16384

// Signature holds the contents of a signature. Trust them only if [Verify], [VerifyState] or
// [VerifyText] returned them.
type Signature struct {
	Kind              Kind
	Created           time.Time // UTC, whole seconds
	Notations         []Notation
	IssuerFingerprint string // 40 upper-case hexadecimal digits, see [Certificate.Fingerprint]

	body body
}

// ParseSignature reads a binary signature and does not verify it. It accepts only the form
// that [SignState] and [SignBytes] write. Errors wrap [ErrMalformed].
func ParseSignature(data []byte) (*Signature, error) {
	return parseKind(DetachedBinary, data)
}

// ParseTextSignature is [ParseSignature] for a signature of kind [Cleartext].
func ParseTextSignature(data []byte) (*Signature, error) { return parseKind(Cleartext, data) }

func parseKind(kind Kind, data []byte) (*Signature, error) {
	s, err := parseSignature(kind, data)
	if err != nil {
		return nil, fmt.Errorf("parsing OpenPGP signature: %w", err)
	}
	return s, nil
}

func parseSignature(kind Kind, data []byte) (*Signature, error) {
	if len(data) > MaxSignature {
		return nil, malformed("%d bytes, at most %d allowed", len(data), MaxSignature)
	}
	p, rest, err := readPacket(data)
	if err != nil {
		return nil, err
	}
	if p.tag != tagSignature {
		return nil, malformed("packet of type %d is not a signature", p.tag)
	}
	if len(rest) != 0 {
		return nil, malformed("%d bytes after the signature packet", len(rest))
	}
	b, err := parseBody(p.body)
	if err != nil {
		return nil, err
	}
	if b.kind != kind.typeOctet() || b.hash != hashSHA512 {
		return nil, malformed("signature of type 0x%02X with hash %d; %s has type 0x%02X with SHA-512 (10)", b.kind, b.hash, kind, kind.typeOctet())
	}
	s, issuer, err := readHashed(b.hashed)
	if err != nil {
		return nil, err
	}
	s.Kind = kind
	s.body = *b

	// A signature must have only one encoding. Re-encoding the parsed values detects a
	// non-minimal length, a different order, additional subpackets, and anything in the
	// unhashed area.
	created, err := encodeTime(s.Created)
	if err != nil {
		return nil, err
	}
	reencoded := body{algorithm: b.algorithm, kind: b.kind, hash: b.hash, digestPrefix: b.digestPrefix, raw: b.raw}
	reencoded.hashed = appendHashed(nil, created, issuer, s.Notations)
	if !bytes.Equal(appendPacket(nil, tagSignature, reencoded.encode()), data) {
		return nil, malformed("signature is not in the form that this package writes")
	}
	return s, nil
}

// appendHashed writes the hashed subpackets in their fixed order.
func appendHashed(b []byte, created uint32, issuer fingerprint, notations []Notation) []byte {
	b = appendIdentity(b, created, issuer)
	for _, n := range notations {
		b = appendSubpacket(b, subNotation, n.encode())
	}
	return b
}

// readHashed returns the values in the hashed subpackets. It does not check their number and order,
// because parseSignature does that by encoding the signature again.
func readHashed(area []byte) (*Signature, fingerprint, error) {
	list, err := readSubpackets(area)
	if err != nil {
		return nil, fingerprint{}, err
	}
	s := new(Signature)
	var issuer fingerprint
	for _, sub := range list {
		switch sub.kind {
		case subCreationTime:
			if len(sub.content) != 4 {
				return nil, fingerprint{}, malformed("creation time of %d bytes", len(sub.content))
			}
			s.Created = decodeTime(binary.BigEndian.Uint32(sub.content))
		case subIssuerFingerprint:
			if len(sub.content) != 1+len(issuer) {
				return nil, fingerprint{}, malformed("issuer fingerprint of %d bytes", len(sub.content))
			}
			copy(issuer[:], sub.content[1:])
		case subNotation:
			n, err := parseNotation(sub.content)
			if err != nil {
				return nil, fingerprint{}, err
			}
			s.Notations = append(s.Notations, n)
		}
	}
	s.IssuerFingerprint = issuer.String()
	return s, issuer, checkNotations(s.Notations)
}
