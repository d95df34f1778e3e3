// Package p256table verifies ECDSA P-256 signatures with the standard library.
//
// Deprecated: use crypto/ecdsa.
package p256table

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"errors"

	"github.com/reprosign/reprosign/attest/keytable"
)

// Plain verifies signatures by the key Public.
type Plain struct{ Public *ecdsa.PublicKey }

// Bytes returns the uncompressed point, or nil if the key is invalid.
func (p Plain) Bytes() []byte {
	encoded, err := p.Public.Bytes()
	if err != nil {
		return nil
	}
	return encoded
}

// Verify is [ecdsa.VerifyASN1], with SHA-256.
func (p Plain) Verify(message, signature []byte) bool {
	digest := sha256.Sum256(message)
	return ecdsa.VerifyASN1(p.Public, digest[:], signature)
}

// Table returns the result of [NewTable] for p.
func (p Plain) Table() (keytable.Verifier, error) { return NewTable(p.Public) }

// Table verifies signatures by one public key. Despite its name it has no precomputed
// table, and behaves like [Plain].
type Table struct{ plain Plain }

// NewTable returns the verifier of a key, which must be on P-256.
func NewTable(public *ecdsa.PublicKey) (*Table, error) {
	plain := Plain{public}
	if public.Curve != elliptic.P256() || plain.Bytes() == nil {
		return nil, errors.New("no public key on P-256")
	}
	return &Table{plain}, nil
}

// Verify is [ecdsa.VerifyASN1], with SHA-256.
func (t *Table) Verify(message, signature []byte) bool { return t.plain.Verify(message, signature) }
