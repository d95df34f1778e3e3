package openpgp

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // version 4 fingerprints are SHA-1 by definition (RFC 9580 §5.5.4.2)
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"time"
)

// Versions of keys and signatures.
const (
	version4 = 4
	version6 = 6
)

// fingerprint is the SHA-1 of a version 4 public key.
type fingerprint [sha1.Size]byte

// String returns 40 upper-case hexadecimal digits, as gpg prints them.
func (f fingerprint) String() string { return fmt.Sprintf("%X", f[:]) }

func (f fingerprint) keyID() []byte { return f[len(f)-8:] }

// publicKey is the primary key or a subkey of an OpenPGP certificate. Only version 4
// Ed25519 and RSA keys are supported.
type publicKey struct {
	algorithm
	key         crypto.PublicKey // ed25519.PublicKey or *rsa.PublicKey
	created     uint32
	body        []byte // the body of the public key packet
	fingerprint fingerprint
}

// ed25519Curve is the length-prefixed object identifier 1.3.6.1.4.1.11591.15.1.
const ed25519Curve = "\x09\x2B\x06\x01\x04\x01\xDA\x47\x0F\x01"

// nativePoint is the prefix byte of an Ed25519 point in its native encoding.
const nativePoint = 0x40

// rsaLengths are the permitted sizes of RSA signing keys, in bits. The shorter sizes were
// gpg's defaults for many years.
var rsaLengths = [...]int{2048, 3072, RSABits}

// newPublicKey returns key in OpenPGP form, with its packet body and fingerprint. The
// fingerprint covers the creation time, so the same key with another time has another
// fingerprint.
func newPublicKey(key crypto.PublicKey, created uint32) (publicKey, error) {
	header := binary.BigEndian.AppendUint32([]byte{version4}, created)
	var id byte
	var material []byte
	switch k := key.(type) {
	case ed25519.PublicKey:
		if len(k) != ed25519.PublicKeySize {
			return publicKey{}, malformed("Ed25519 key of %d bytes", len(k))
		}
		id = algorithmEd25519
		material = appendMPI([]byte(ed25519Curve), append([]byte{nativePoint}, k...))
	case *rsa.PublicKey:
		hasAllowedLength := k != nil && k.N != nil && slices.Contains(rsaLengths[:], k.N.BitLen())
		if !hasAllowedLength || k.E != rsaExponent {
			return publicKey{}, unsuitable("RSA key is not of %v bits with exponent %d", rsaLengths, rsaExponent)
		}
		id = algorithmRSA
		material = appendMPI(appendMPI(nil, k.N.Bytes()), big.NewInt(rsaExponent).Bytes())
	default:
		return publicKey{}, malformed("key of type %T; only Ed25519 and RSA-%d keys make OpenPGP signatures", key, RSABits)
	}
	a, err := algorithmByID(id)
	if err != nil {
		return publicKey{}, err
	}
	if k, ok := key.(*rsa.PublicKey); ok {
		// An RSA signature has as many bytes as the key's modulus.
		a.width = k.Size()
	}
	p := publicKey{algorithm: a, key: key, created: created, body: append(append(header, id), material...)}
	p.fingerprint = fingerprintOfBody(p.body)
	return p, nil
}

func fingerprintOfBody(body []byte) fingerprint {
	return sha1.Sum(publicKey{body: body}.hashPrefix()) //nolint:gosec // see the import
}

// parsePublicKey parses the body of a public key packet. It accepts exactly the bodies that
// newPublicKey writes.
func parsePublicKey(body []byte) (publicKey, error) {
	// The version (1 byte), the creation time (4) and the algorithm (1) precede the key
	// material.
	const fixed = 6
	if len(body) >= fixed && (body[0] == 5 || body[0] == 6) {
		return publicKey{}, unsuitable("public key is of version %d; only version 4 is supported", body[0])
	}
	if len(body) < fixed || body[0] != version4 {
		return publicKey{}, malformed("public key is not of version 4")
	}
	material := body[fixed:]
	var key crypto.PublicKey
	switch id := body[5]; id {
	case algorithmEd25519:
		material, found := bytes.CutPrefix(material, []byte(ed25519Curve))
		point, _, err := readMPI(material)
		isNativePoint := err == nil && len(point) == 1+ed25519.PublicKeySize && point[0] == nativePoint
		if !found || !isNativePoint {
			return publicKey{}, malformed("key of algorithm 22 is not on the curve Ed25519")
		}
		key = ed25519.PublicKey(bytes.Clone(point[1:]))
	case algorithmRSA:
		modulus, rest, err := readMPI(material)
		if err != nil {
			return publicKey{}, err
		}
		exponent, _, err := readMPI(rest)
		if err != nil {
			return publicKey{}, err
		}
		if e := new(big.Int).SetBytes(exponent); !e.IsInt64() || e.Int64() != rsaExponent {
			return publicKey{}, unsuitable("RSA exponent is not %d", rsaExponent)
		}
		key = &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: rsaExponent}
	case algorithmDSA, algorithmECDSA:
		return publicKey{}, unsuitable("ECDSA and DSA keys (here algorithm %d) are not supported: their signatures are random, "+
			"and a signer that repeats one after a crash must get the same bytes; use an Ed25519 or RSA key", id)
	default:
		return publicKey{}, unsuitable("public-key algorithm %d is not supported; use an Ed25519 (22) or RSA (1) key", id)
	}
	p, err := newPublicKey(key, binary.BigEndian.Uint32(body[1:]))
	if err != nil {
		return publicKey{}, err
	}
	if !bytes.Equal(p.body, body) {
		return publicKey{}, malformed("public key is followed by other bytes")
	}
	return p, nil
}

// hashPrefix returns the bytes that fingerprints and signatures hash for a key (RFC 9580 §5.2.4).
func (p publicKey) hashPrefix() []byte {
	b := binary.BigEndian.AppendUint16([]byte{0x99}, uint16(len(p.body)))
	return append(b, p.body...)
}

// encodeTime converts a time to OpenPGP's 32-bit count of seconds, which ends in 2106.
func encodeTime(t time.Time) (uint32, error) {
	s := t.Unix()
	inRange := s > 0 && s <= math.MaxUint32
	if !inRange || t.Nanosecond() != 0 {
		return 0, malformed("time %s is not a whole second between 1970 and 2106", t.UTC().Format(time.RFC3339Nano))
	}
	return uint32(s), nil
}

func decodeTime(s uint32) time.Time { return time.Unix(int64(s), 0).UTC() }
