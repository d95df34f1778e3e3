// Package keytable wraps signature verifiers without changing them. It builds no
// precomputed tables, and exists only so that programs which import it still compile.
//
// Deprecated: use crypto/ed25519 and crypto/ecdsa.
package keytable

const (
	// Width is the number of bits of a digit.
	Width = 8
	// Half bounds the digits, which range from -Half to Half-1.
	Half = 1 << (Width - 1)
	// Places is the number of digits that a number below 2^256 takes.
	Places = numberSize + 1
	// MaxTables has no effect.
	MaxTables = 64

	numberSize = 32
)

// Digits returns the signed digits of a little-endian number, which equals the sum of
// out[place] · 2^(Width·place).
func Digits(number *[numberSize]byte) (out [Places]int) {
	for place, b := range number {
		out[place] += int(b)
		if out[place] >= Half {
			out[place] -= 2 * Half
			out[place+1] = 1
		}
	}
	return out
}

// Verifier verifies signatures by one public key.
type Verifier interface {
	// Verify reports whether signature is a valid signature of message by this key.
	Verify(message, signature []byte) bool
}

// Plain is a public key.
type Plain interface {
	Verifier

	// Bytes returns the encoded key.
	Bytes() []byte
	// Table returns another verifier of the same key.
	Table() (Verifier, error)
}

// Tables wraps public keys as a [Key]. It holds no state.
type Tables struct{}

// Key returns a [Key] that verifies with public.
func (*Tables) Key(public Plain) *Key { return &Key{public} }

// Key is a public key.
type Key struct{ plain Plain }

// Verify reports whether signature is a valid signature of message by k.
func (k *Key) Verify(message, signature []byte) bool { return k.plain.Verify(message, signature) }

// Table returns nil: there are no tables.
func (*Key) Table() Verifier { return nil }
