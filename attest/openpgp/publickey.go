package openpgp

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // version 4 fingerprints are SHA-1 by definition (RFC 9580 §5.5.4.2)
	"encoding/binary"
	"errors"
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

// Parameters and OpenPGP ids of public-key algorithms. Only RSA and Ed25519 are supported
// for signing.
const (
	// RSABits is the length in bits of new RSA keys. Keys that were made with other programs
	// can also have 2048 or 3072 bits.
	RSABits = 4096
	// rsaExponent is the only public exponent that RSA signing keys may have.
	rsaExponent = 65537

	algorithmRSA     = 1
	algorithmDSA     = 17 // refused
	algorithmECDSA   = 19 // refused
	algorithmEd25519 = 22 // "EdDSALegacy"; gpg 2.2 and rpm 4.18 do not support the newer id 27
)

// ErrBadSignature reports a signature that was made by another key or over other data, or
// that is damaged.
var ErrBadSignature = errors.New("OpenPGP signature does not verify")

// algorithm describes the encoding of a signature value, which consists of one or more
// multiprecision integers (MPIs) of the same width in bytes. In a [publicKey], the width of
// RSA is the size of that key. The parser of signatures does not know the key, so it pads
// an RSA signature to the width of the longest key.
type algorithm struct {
	id              byte
	integers, width int
}

func algorithmByID(id byte) (algorithm, error) {
	switch id {
	case algorithmRSA:
		return algorithm{id: id, integers: 1, width: RSABits / 8}, nil
	case algorithmEd25519:
		return algorithm{id: id, integers: 2, width: ed25519.SignatureSize / 2}, nil
	default:
		return algorithm{}, malformed("public-key algorithm %d; only RSA (1) and Ed25519 (22) are used", id)
	}
}

// appendValue appends the raw signature value to b as MPIs.
func (a algorithm) appendValue(b, raw []byte) []byte {
	for i := range a.integers {
		b = appendMPI(b, raw[i*a.width:(i+1)*a.width])
	}
	return b
}

// readValue parses the MPIs of a signature value, which must fill all of b, and returns
// them concatenated. It restores the leading zeros that the MPI encoding drops.
func (a algorithm) readValue(b []byte) ([]byte, error) {
	raw := make([]byte, a.integers*a.width)
	for i := range a.integers {
		value, rest, err := readMPI(b)
		if err != nil {
			return nil, err
		}
		if len(value) > a.width {
			return nil, malformed("signature integer of %d bytes, at most %d possible", len(value), a.width)
		}
		copy(raw[(i+1)*a.width-len(value):], value)
		b = rest
	}
	if len(b) != 0 {
		return nil, malformed("%d bytes after the signature", len(b))
	}
	return raw, nil
}

// belongsTo reports whether p is the public key of signer.
func (p publicKey) belongsTo(signer crypto.Signer) bool {
	k, ok := p.key.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.Equal(signer.Public())
}

// sign returns the raw signature value that key makes over a SHA-512 digest. The caller
// must verify the finished packet, because a faulty device or transport can return a wrong
// value.
func (p publicKey) sign(key crypto.Signer, digest []byte) ([]byte, error) {
	var options crypto.SignerOpts = crypto.SHA512
	if p.id == algorithmEd25519 {
		options = crypto.Hash(0) // the digest is the message
	}
	raw, err := key.Sign(rand.Reader, digest, options)
	if err != nil {
		return nil, fmt.Errorf("asking key %s for a signature: %w", p.fingerprint, err)
	}
	if want := p.integers * p.width; len(raw) != want {
		return nil, fmt.Errorf("%w: key %s answered %d bytes, %d expected", ErrBadSignature, p.fingerprint, len(raw), want)
	}
	return raw, nil
}

// verify checks a signature value, as [algorithm.readValue] returns it, over a SHA-512
// digest.
func (p publicKey) verify(digest, raw []byte) error {
	switch k := p.key.(type) {
	case ed25519.PublicKey:
		if ed25519.Verify(k, digest, raw) {
			return nil
		}
	case *rsa.PublicKey:
		// readValue has padded the signature to the width of the longest key. Only zeros may come before
		// the signature of a shorter key, or else one signature would have many encodings.
		padding := len(raw) - k.Size()
		paddedWithZeros := len(bytes.Trim(raw[:padding], "\x00")) == 0
		if paddedWithZeros && rsa.VerifyPKCS1v15(k, crypto.SHA512, digest, raw[padding:]) == nil {
			return nil
		}
	}
	return ErrBadSignature
}
