package gpgagent

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // GnuPG's name for a key; nothing relies on its strength
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"

	"github.com/reprosign/reprosign/signer/key"
)

// maxDepth bounds the nesting of an S-expression. Keys and signatures have three levels.
const maxDepth = 8

// parseSExpression parses a canonical S-expression, and maps the name of each list to its
// first value. For example, (public-key (rsa (n N) (e E))) gives entries for n and e, and
// none for the two outer lists.
func parseSExpression(data []byte) (map[string][]byte, error) {
	malformed := fmt.Errorf("%w: malformed S-expression", errProtocol)
	values := map[string][]byte{}
	var open [][][]byte // the atoms of each list that has begun
	for len(data) > 0 {
		top := len(open) - 1
		switch {
		case data[0] == '(' && len(open) < maxDepth:
			open, data = append(open, nil), data[1:]
		case top < 0:
			return nil, malformed
		case data[0] == ')':
			if atoms := open[top]; len(atoms) > 1 {
				if _, twice := values[string(atoms[0])]; twice {
					return nil, malformed
				}
				values[string(atoms[0])] = atoms[1]
			}
			open, data = open[:top], data[1:]
			if top == 0 {
				// Some versions send the terminator of their buffer too.
				if len(bytes.TrimLeft(data, "\x00")) > 0 {
					return nil, malformed
				}
				return values, nil
			}
		default:
			number, rest, _ := bytes.Cut(data, []byte(":"))
			size, err := strconv.ParseUint(string(number), 10, 16)
			if err != nil || size > uint64(len(rest)) {
				return nil, malformed
			}
			open[top], data = append(open[top], rest[:size]), rest[size:]
		}
	}
	return nil, malformed
}

// parsePublicKey parses the response to READKEY or GENKEY. For a key that is neither
// Ed25519 nor RSA, the error wraps key.ErrMisconfigured.
func parsePublicKey(data []byte) (crypto.PublicKey, error) {
	p, err := parseSExpression(data)
	if err != nil {
		return nil, err
	}
	var public crypto.PublicKey
	switch curve, e := string(p["curve"]), new(big.Int).SetBytes(p["e"]); {
	case curve == "Ed25519" || curve == "1.3.6.1.4.1.11591.15.1":
		q := p["q"]
		if len(q) > ed25519.PublicKeySize {
			q = bytes.TrimPrefix(q, []byte{0x40}) // OpenPGP's mark for the native form
		}
		public = ed25519.PublicKey(q)
	case p["n"] != nil && e.Sign() > 0 && e.BitLen() < 32:
		public = &rsa.PublicKey{N: new(big.Int).SetBytes(p["n"]), E: int(e.Int64())}
	default:
		return nil, fmt.Errorf("%w: the key is neither Ed25519 nor RSA; use another key", key.ErrMisconfigured)
	}
	return public, key.CheckPublic(public)
}

// parseSignature parses the response to PKSIGN. The agent sends the parts as numbers, which
// may lack leading zeros or have an extra one, so each is padded to its fixed size.
func parseSignature(public crypto.PublicKey, data []byte) ([]byte, error) {
	p, err := parseSExpression(data)
	if err != nil {
		return nil, err
	}
	if public, ok := public.(*rsa.PublicKey); ok {
		return padded(p["s"], public.Size()), nil
	}
	const half = ed25519.SignatureSize / 2
	return append(padded(p["r"], half), padded(p["s"], half)...), nil
}

// padded returns a number in size bytes, or in more if it needs them.
func padded(number []byte, size int) []byte {
	number = bytes.TrimLeft(number, "\x00")
	return append(make([]byte, max(0, size-len(number))), number...)
}

// ed25519Domain is the curve as libgcrypt writes it into a keygrip.
var ed25519Domain = [][2]string{
	{"p", "7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffed"},
	{"a", "01"},
	{"b", "2dfc9311d490018c7338bf8688861767ff8ff5b2bebe27548a14b235eca6874a"},
	{"g", "04216936d3cd6e53fec0a4e231fdd6dc5c692cc7609525a7b2c9562d608f25d51a6666666666666666666666666666666666666666666666666666666666666658"},
	{"n", "1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed"},
}

// Keygrip returns the id by which gpg-agent knows an Ed25519 or RSA key, as gpg --with-keygrip
// prints it. It returns "" for other keys.
func Keygrip(public crypto.PublicKey) string {
	var text []byte
	switch public := public.(type) {
	case *rsa.PublicKey:
		text = public.N.FillBytes(make([]byte, public.N.BitLen()/8+1)) // with room for a sign
	case ed25519.PublicKey:
		for _, p := range ed25519Domain {
			value, _ := hex.DecodeString(p[1])
			text = fmt.Appendf(text, "(1:%s%d:%s)", p[0], len(value), value)
		}
		text = fmt.Appendf(text, "(1:q%d:%s)", len(public), []byte(public))
	default:
		return ""
	}
	return fmt.Sprintf("%X", sha1.Sum(text)) //nolint:gosec // see the import
}
