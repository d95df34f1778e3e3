// Package pgpissuer extracts the issuer key IDs from OpenPGP signatures, and the key IDs from
// keyrings. It verifies nothing.
//
// gpg and Sequoia verify a signature only with a key that the signature names as its
// issuer. So if a package manager has accepted a signature that does not name a certain
// key, that key did not make the signature. Package openpgp is not suitable for this check,
// because it parses only the signatures that reprosign makes.
package pgpissuer

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"golang.org/x/crypto/cryptobyte"
)

// MaxSignatures is the size limit of the signatures in one file, in bytes. Debian's take 2 KB.
const MaxSignatures = 1 << 20

// KeyID is the long id of a key: 16 hexadecimal digits in upper case.
type KeyID string

// KeyIDOf returns the id of a version 4 key, whose fingerprint is given as gpg prints it.
func KeyIDOf(fingerprint string) KeyID {
	return KeyID(fingerprint[max(0, len(fingerprint)-2*idSize):])
}

// These numbers are from RFC 9580: a size, a packet type, and the critical flag and the
// types of subpackets.
const (
	idSize            = 8 // bytes
	signaturePacket   = 2
	criticalBit       = 0x80
	issuerKeyID       = 16
	issuerFingerprint = 33
)

var errTruncated = errors.New("a signature is cut short")

// KeyIDs returns the issuer key IDs of all signatures in file, which is a detached
// signature, binary or armored, or a cleartext signed message such as InRelease. It returns
// an error if any part of file could hide a further signature, or if a signature names no
// issuer.
func KeyIDs(file []byte) ([]KeyID, error) {
	binary, err := signaturesIn(file)
	if err != nil {
		return nil, err
	}
	var all []KeyID
	packets := packet.NewOpaqueReader(bytes.NewReader(binary))
	for {
		p, err := packets.Next()
		if err == io.EOF && len(all) > 0 { //nolint:errorlint // the reader returns it as it is
			return all, nil
		}
		if err != nil {
			return nil, errors.New("it is not a sequence of OpenPGP signatures")
		}
		if p.Tag != signaturePacket {
			return nil, fmt.Errorf("it has a packet of type %d, which is no signature", p.Tag)
		}
		named, err := issuersOf(p.Contents)
		if err != nil {
			return nil, err
		}
		all = append(all, named...)
	}
}

const (
	beginMessage   = "-----BEGIN PGP SIGNED MESSAGE-----"
	beginSignature = "-----BEGIN PGP SIGNATURE-----"
)

// armoredBlock matches one armored signature block. It is stricter than the parsers of gpg
// and go-crypto, which skip different kinds of stray text, so that one parser could find a
// signature that the other misses. White space cannot hide a signature, so it may end any
// line, and empty lines may follow any line of data.
var armoredBlock = regexp.MustCompile(`\A` + beginSignature + `[ \t\r]*\n` +
	`(?:[A-Za-z-]+:[^\n]*\n)*[ \t\r]*\n\s*` +
	`((?:(?:[A-Za-z0-9+/][A-Za-z0-9+/=]*|==?)\s*\n)+)` +
	`(?:=[A-Za-z0-9+/]{4}\s*\n)?` +
	`-----END PGP SIGNATURE-----\s*`)

// signaturesIn returns the binary packets of the signatures in file, with any cleartext
// message and armor removed.
func signaturesIn(file []byte) ([]byte, error) {
	if bytes.HasPrefix(file, []byte(beginMessage)) {
		_, after, _ := bytes.Cut(file, []byte("\n"+beginSignature))
		file = append([]byte(beginSignature), after...)
	}
	if len(file) > MaxSignatures {
		return nil, fmt.Errorf("its signatures have more than %d bytes", MaxSignatures)
	}
	if !bytes.HasPrefix(file, []byte(beginSignature)) {
		return file, nil
	}
	var binary []byte
	for len(file) > 0 {
		block := armoredBlock.FindSubmatch(file)
		if block == nil {
			return nil, errors.New("its armor has an unusual form")
		}
		var err error
		binary, err = base64.StdEncoding.AppendDecode(binary, bytes.Join(bytes.Fields(block[1]), nil))
		if err != nil {
			return nil, fmt.Errorf("its armor is damaged: %w", err)
		}
		file = file[len(block[0]):]
	}
	return binary, nil
}

// issuersOf returns the issuer key IDs in the body of one signature packet.
func issuersOf(body cryptobyte.String) ([]KeyID, error) {
	var version uint8
	if !body.ReadUint8(&version) {
		return nil, errTruncated
	}
	// lengthSize is the size in bytes of the length that precedes each subpacket area.
	var lengthSize int
	switch version {
	case 2, 3:
		return issuersOfV3(body)
	case 4, 5:
		lengthSize = 2
	case 6:
		lengthSize = 4
	default:
		return nil, fmt.Errorf("a signature has the unknown version %d", version)
	}
	const typeAndAlgorithms = 3
	if !body.Skip(typeAndAlgorithms) {
		return nil, errTruncated
	}
	// Read the hashed and the unhashed subpackets. Verifiers also use an issuer in the
	// unhashed area, although the signature does not protect it.
	var subpackets []*packet.OpaqueSubpacket
	for range 2 {
		area, err := readArea(&body, lengthSize)
		if err != nil {
			return nil, err
		}
		subpackets = append(subpackets, area...)
	}
	return issuersInSubpackets(subpackets)
}

// issuersOfV3 returns the issuer of a signature of version 2 or 3, which has the key ID at
// a fixed offset. body begins after the version byte.
func issuersOfV3(body cryptobyte.String) ([]KeyID, error) {
	// The key ID follows a length byte, the signature type, and four bytes of creation
	// time.
	const typeAndTime = 6
	var id []byte
	if !body.Skip(typeAndTime) || !body.ReadBytes(&id, idSize) {
		return nil, errTruncated
	}
	return parseKeyIDs([][]byte{id})
}

// readArea consumes one subpacket area from body: a big-endian length of lengthSize bytes,
// followed by the subpackets.
func readArea(body *cryptobyte.String, lengthSize int) ([]*packet.OpaqueSubpacket, error) {
	var lengthBytes, area []byte
	if !body.ReadBytes(&lengthBytes, lengthSize) {
		return nil, errTruncated
	}
	length := 0
	for _, b := range lengthBytes {
		length = length<<8 | int(b)
	}
	if !body.ReadBytes(&area, length) {
		return nil, errTruncated
	}
	subpackets, err := packet.OpaqueSubpackets(area)
	if err != nil {
		return nil, errTruncated
	}
	return subpackets, nil
}

func issuersInSubpackets(subpackets []*packet.OpaqueSubpacket) ([]KeyID, error) {
	var ids [][]byte
	for _, s := range subpackets {
		switch s.SubType &^ criticalBit {
		case issuerKeyID:
			ids = append(ids, s.Contents)
		case issuerFingerprint:
			ids = append(ids, idInFingerprint(s.Contents))
		}
	}
	return parseKeyIDs(ids)
}

// idInFingerprint returns the key ID in versioned, which is a key version byte followed by
// a fingerprint. It returns nil if the fingerprint's length does not match the version.
func idInFingerprint(versioned []byte) []byte {
	// The ID of a version 4 key is the end of its 20-byte fingerprint. Later versions use
	// the beginning of a 32-byte fingerprint.
	switch {
	case len(versioned) == 1+20 && versioned[0] == 4:
		return versioned[len(versioned)-idSize:]
	case len(versioned) == 1+32 && versioned[0] > 4:
		return versioned[1 : 1+idSize]
	}
	return nil
}

// parseKeyIDs converts the raw issuer IDs of one signature. It returns an error if there is
// no ID, or if an ID is malformed or the all-zero wildcard, because a verifier might then
// try any key.
func parseKeyIDs(ids [][]byte) ([]KeyID, error) {
	if len(ids) == 0 {
		return nil, errors.New("a signature names no key")
	}
	wildcard := make([]byte, idSize)
	var named []KeyID
	for _, id := range ids {
		if len(id) != idSize || bytes.Equal(id, wildcard) {
			return nil, errors.New("a signature names its key in an unusual form")
		}
		named = append(named, KeyID(fmt.Sprintf("%X", id)))
	}
	return named, nil
}
