package openpgp

import (
	"crypto"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"math"
	"time"
)

// NewCertificate describes a new certificate for [Certify].
type NewCertificate struct {
	// UserID names the holder, by convention "Name <address>": one line of
	// UTF-8 of at most [MaxUserID] bytes.
	UserID string
	// Created is the creation time of the key, in whole seconds. It determines the
	// fingerprint, so it can never be changed. Signatures cannot be older.
	Created time.Time
	// Lifetime is the time from Created until the certificate expires, in whole seconds. Zero
	// means that it never expires.
	Lifetime time.Duration
}

// Certify creates a certificate whose single key both certifies the user id and signs
// files. key must be Ed25519, or RSA with [RSABits] bits. Certify calls key.Sign once.
// Equal arguments give equal certificates.
func Certify(n NewCertificate, key crypto.Signer) (*Certificate, error) {
	c, err := certify(n, key)
	if err != nil {
		return nil, fmt.Errorf("making OpenPGP certificate: %w", err)
	}
	return c, nil
}

func certify(n NewCertificate, key crypto.Signer) (*Certificate, error) {
	if err := checkUserID(n.UserID); err != nil {
		return nil, err
	}
	created, err := encodeTime(n.Created)
	if err != nil {
		return nil, err
	}
	if n.Lifetime < 0 || n.Lifetime%time.Second != 0 || int64(n.Lifetime/time.Second) > math.MaxUint32-int64(created) {
		return nil, malformed("lifetime %s is not whole seconds that end before 2106", n.Lifetime)
	}
	primary, err := newPublicKey(key.Public(), created)
	if err != nil {
		return nil, err
	}

	if primary.id == algorithmRSA && primary.width != RSABits/8 {
		return nil, malformed("RSA key of %d bits; a new one has %d", 8*primary.width, RSABits)
	}

	subpackets := appendSubpacket(nil, subKeyFlags, []byte{flagCertify | flagSign})
	if n.Lifetime > 0 {
		lifetime := uint32(n.Lifetime / time.Second)
		subpackets = appendSubpacket(subpackets, subKeyLifetime, binary.BigEndian.AppendUint32(nil, lifetime))
	}
	subpackets = appendSubpacket(subpackets, subPrimaryUserID, []byte{1})
	signature, err := primary.signKeyData(key, typeCertify, n.Created, subpackets, userIDPrefix(primary, []byte(n.UserID)))
	if err != nil {
		return nil, err
	}

	raw := appendPacket(nil, tagPublicKey, primary.body)
	raw = appendPacket(raw, tagUserID, []byte(n.UserID))
	return parseCertificate(append(raw, signature.raw...))
}

// signKeyData makes and verifies a signature of type kind over signedData, the hash input
// for a key or for a key and its user id. key must be the private key for p. The signature
// is dated at, and its hashed area holds the time and the issuer, followed by subpackets.
func (p publicKey) signKeyData(key crypto.Signer, kind byte, at time.Time, subpackets, signedData []byte) (packet, error) {
	if !p.belongsTo(key) {
		return packet{}, ErrOtherKey
	}
	created, err := encodeTime(at)
	if err != nil {
		return packet{}, err
	}
	if created < p.created {
		return packet{}, fmt.Errorf("%w: the key is from %s; check the clock", ErrNotValidThen, decodeTime(p.created).Format(time.RFC3339))
	}
	b := body{algorithm: p.algorithm, kind: kind, hash: hashSHA512}
	b.hashed = append(appendIdentity(nil, created, p.fingerprint), subpackets...)
	h := sha512.New()
	h.Write(signedData)
	if err := b.sign(p, key, h); err != nil {
		return packet{}, err
	}
	raw := appendPacket(nil, tagSignature, b.encode())
	// Verify the result, because a faulty device can return a wrong value.
	h.Reset()
	h.Write(signedData)
	if err := verifyWithGoCrypto(p, raw, h); err != nil {
		return packet{}, fmt.Errorf("checking the signature that the key returned: %w: %w", ErrBadSignature, err)
	}
	signature, _, err := readPacket(raw)
	return signature, err
}

// userIDPrefix returns the hash input for a signature over key and its user id: the key,
// the byte 0xB4, the id's length and the id (RFC 9580 §5.2.4).
func userIDPrefix(key publicKey, id []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(key.hashPrefix(), 0xB4), uint32(len(id))), id...)
}

func checkUserID(id string) error {
	if id == "" || len(id) > MaxUserID || !isOneLine(id) {
		return malformed("user id is not one line of UTF-8 of 1 to %d bytes", MaxUserID)
	}
	return nil
}
