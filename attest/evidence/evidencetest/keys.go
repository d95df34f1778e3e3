package evidencetest

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"sync"
	"testing"

	"filippo.io/mldsa"

	"github.com/reprosign/reprosign/attest"
)

// deriveSeed returns 32 bytes of key material that depend only on label, so that every test
// run has the same keys.
func deriveSeed(label string) []byte {
	sum := sha256.Sum256([]byte("evidencetest " + label))
	return sum[:]
}

// cache holds the results of [cached], by key. It is global because the fixtures of a test
// binary share their keys, and under the race detector the curve arithmetic would take most
// of a small test's time.
var cache sync.Map

// cached calls create on the first use of key, and returns that same, shared result on
// every call with key.
func cached[T any](key string, create func() T) T {
	v, _ := cache.LoadOrStore(key, sync.OnceValue(create))
	value, _ := v.(func() T) // nil, which panics below, if the key was used with another type
	return value()
}

// Ed25519 returns the private key that is derived from label. The key is shared, so clone
// it before modifying it.
func Ed25519(label string) ed25519.PrivateKey {
	return cached("ed25519 "+label, func() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(deriveSeed(label)) })
}

// Ed25519Key returns the Ed25519 key that is derived from role and name. It suits an admin,
// an approver, a publisher, a rebuilder or a log. A log's name is its origin.
func Ed25519Key(tb testing.TB, role, name string) attest.SigningKey {
	tb.Helper()
	k, err := attest.NewSigningKey(name, Ed25519(role+" "+name))
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

// WitnessKey returns a witness's key.
func WitnessKey(tb testing.TB, name string) attest.SigningKey {
	tb.Helper()
	k, err := attest.NewCosigningKey(name, Ed25519("witness "+name))
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

// MLDSA44WitnessKey returns a witness's key of type ML-DSA-44.
func MLDSA44WitnessKey(tb testing.TB, name string) attest.SigningKey {
	tb.Helper()
	return cached("ml-dsa-44 witness "+name, func() attest.SigningKey {
		private, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), deriveSeed("ml-dsa-44 witness "+name))
		if err != nil {
			tb.Fatal(err)
		}
		k, err := attest.NewCosigningKey(name, private)
		if err != nil {
			tb.Fatal(err)
		}
		return k
	})
}

// P256Key returns the ECDSA P-256 key that is derived from role and name. It is for a
// coordinator or a signer.
func P256Key(tb testing.TB, role, name string) attest.SigningKey {
	tb.Helper()
	private := cached("p256 "+role+" "+name, func() *ecdsa.PrivateKey {
		private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), deriveSeed(role+" "+name))
		if err != nil {
			tb.Fatal(err)
		}
		return private
	})
	k, err := attest.NewSigningKey(name, private)
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

// NATSUser returns a valid public NATS user key (nkey) that is derived from label. Use it
// for parties that never connect to NATS.
func NATSUser(label string) string {
	// An nkey is the base32 of a type byte ("U" for a user), the public key, and their
	// CRC-16/XMODEM. The public key is the second half of an Ed25519 private key.
	const user, polynomial = 20 << 3, 0x1021
	raw := append([]byte{user}, Ed25519("nats " + label)[32:]...)
	var crc uint16
	for _, b := range raw {
		crc ^= uint16(b) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= polynomial
			}
		}
	}
	return base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(binary.LittleEndian.AppendUint16(raw, crc))
}
