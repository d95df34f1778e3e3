// Package edtable is a thin wrapper around crypto/ed25519 that remains for compatibility.
// Despite the names, it precomputes no tables and verifies each signature by itself.
//
// Deprecated: use crypto/ed25519.
package edtable

import (
	"crypto/ed25519"
	"errors"

	"github.com/reprosign/reprosign/attest/keytable"
)

// Plain is a public key.
type Plain ed25519.PublicKey

// Bytes returns the key.
func (p Plain) Bytes() []byte { return p }

// Verify is [ed25519.Verify].
func (p Plain) Verify(message, signature []byte) bool {
	return ed25519.Verify(ed25519.PublicKey(p), message, signature)
}

// Table returns the result of [NewTable] for p.
func (p Plain) Table() (keytable.Verifier, error) { return NewTable(ed25519.PublicKey(p)) }

// Table verifies signatures by one public key.
type Table struct{ plain Plain }

// NewTable returns the verifier of a key, which must have [ed25519.PublicKeySize] bytes.
func NewTable(public ed25519.PublicKey) (*Table, error) {
	if len(public) != ed25519.PublicKeySize {
		return nil, errors.New("no Ed25519 public key")
	}
	return &Table{Plain(public)}, nil
}

// Verify is [ed25519.Verify].
func (t *Table) Verify(message, signature []byte) bool { return t.plain.Verify(message, signature) }

// Batch collects the results of verifying signatures individually.
type Batch struct{ good []bool }

// Add verifies a signature over message, by the key of a table.
func (b *Batch) Add(t *Table, message, signature []byte) {
	b.good = append(b.good, t.Verify(message, signature))
}

// Good reports which signatures are good, in the order in which they were added.
func (b *Batch) Good() []bool { return b.good }
