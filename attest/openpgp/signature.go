package openpgp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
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

// Signature subpacket types (RFC 9580 §5.2.3.7) that this package uses.
const (
	subCreationTime      = 2
	subKeyLifetime       = 9
	subIssuer            = 16
	subNotation          = 20
	subPrimaryUserID     = 25
	subKeyFlags          = 27
	subRevocationReason  = 29
	subEmbedded          = 32
	subIssuerFingerprint = 33

	criticalBit = 0x80
)

// Key flags (RFC 9580 §5.2.3.29).
const (
	flagCertify = 0x01
	flagSign    = 0x02
)

// Limits of notations. With them a signature stays far below [MaxSignature].
const (
	MaxNotations     = 8
	MaxNotationName  = 128 // bytes
	MaxNotationValue = 512 // bytes
)

// Notation is a name and a text value inside an OpenPGP signature (RFC 9580 §5.2.3.24).
// Name has the form word@domain in printable ASCII. Value is one line of UTF-8.
type Notation struct {
	Name  string
	Value string
}

// notationFlags marks the value as human-readable text.
const notationFlags = 0x80000000

func (n Notation) check() error {
	word, domain, found := strings.Cut(n.Name, "@")
	isWordAtDomain := found && word != "" && domain != "" && !strings.Contains(domain, "@")
	if !isWordAtDomain || len(n.Name) > MaxNotationName {
		return malformed("notation name of %d bytes is not word@domain of at most %d", len(n.Name), MaxNotationName)
	}
	for i := range len(n.Name) {
		if c := n.Name[i]; c <= ' ' || c > '~' {
			return malformed("notation name %q contains characters outside printable ASCII", n.Name)
		}
	}
	if len(n.Value) > MaxNotationValue || !isOneLine(n.Value) {
		return malformed("value of notation %s is not one line of UTF-8 of at most %d bytes", n.Name, MaxNotationValue)
	}
	return nil
}

func checkNotations(notations []Notation) error {
	if len(notations) > MaxNotations {
		return malformed("%d notations, at most %d allowed", len(notations), MaxNotations)
	}
	seen := make(map[string]bool, len(notations))
	for _, n := range notations {
		if err := n.check(); err != nil {
			return err
		}
		if seen[n.Name] {
			return malformed("notation %s given twice", n.Name)
		}
		seen[n.Name] = true
	}
	return nil
}

// isOneLine reports whether s is valid UTF-8 and has only printable characters, which
// excludes line breaks and terminal escapes.
func isOneLine(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func (n Notation) encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, notationFlags)
	b = binary.BigEndian.AppendUint16(b, uint16(len(n.Name)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(n.Value)))
	return append(append(b, n.Name...), n.Value...)
}

func parseNotation(b []byte) (Notation, error) {
	// The flags (4 bytes) and the lengths of the name and the value (2 each) come first.
	const fixed = 8
	if len(b) < fixed || binary.BigEndian.Uint32(b) != notationFlags {
		return Notation{}, malformed("notation is not human-readable text")
	}
	nameLength, valueLength := int(binary.BigEndian.Uint16(b[4:])), int(binary.BigEndian.Uint16(b[6:]))
	if len(b) != fixed+nameLength+valueLength {
		return Notation{}, malformed("notation of %d bytes announces %d and %d", len(b), nameLength, valueLength)
	}
	return Notation{Name: string(b[fixed : fixed+nameLength]), Value: string(b[fixed+nameLength:])}, nil
}

// subpacket is one subpacket; kind is its type without the critical bit.
type subpacket struct {
	kind     byte
	critical bool
	content  []byte
}

// appendSubpacket appends a non-critical subpacket. This package writes no critical
// subpackets, because rpm refuses to import certificates that have certain ones.
func appendSubpacket(b []byte, kind byte, content []byte) []byte {
	b = append(appendLength(b, len(content)+1), kind)
	return append(b, content...)
}

func readSubpackets(area []byte) ([]subpacket, error) {
	var list []subpacket
	for len(area) > 0 {
		content, rest, err := readCounted(area)
		if err != nil {
			return nil, err
		}
		if len(content) == 0 {
			return nil, malformed("subpacket without a type")
		}
		list = append(list, subpacket{kind: content[0] &^ criticalBit, critical: content[0]&criticalBit != 0, content: content[1:]})
		area = rest
	}
	return list, nil
}

// appendIdentity writes the creation time and the issuer, with which every signature of this package
// begins.
func appendIdentity(b []byte, created uint32, issuer fingerprint) []byte {
	b = appendSubpacket(b, subCreationTime, binary.BigEndian.AppendUint32(nil, created))
	b = appendSubpacket(b, subIssuer, issuer.keyID())
	return appendSubpacket(b, subIssuerFingerprint, append([]byte{version4}, issuer[:]...))
}
