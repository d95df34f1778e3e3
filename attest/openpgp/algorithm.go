package openpgp

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
)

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
