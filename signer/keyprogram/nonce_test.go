package keyprogram

import (
	"crypto/ed25519"
	"crypto/sha512"
	"math/big"
	"slices"
)

// signWithOtherNonce returns a valid Ed25519 signature that differs from the deterministic signature
// (RFC 8032, section 5.1.6). Its nonce is the secret scalar of another key, whose public key is then R.
func signWithOtherNonce(private ed25519.PrivateKey, message []byte) []byte {
	order, _ := new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
	nonce := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	r := nonce[ed25519.SeedSize:]
	challenge := sha512.Sum512(slices.Concat(r, private[ed25519.SeedSize:], message))

	s := littleEndian(challenge[:])
	s.Mul(s, secretScalar(private))
	s.Add(s, secretScalar(nonce))
	s.Mod(s, order)
	encoded := s.FillBytes(make([]byte, 32))
	slices.Reverse(encoded)
	return slices.Concat(r, encoded)
}

func secretScalar(private ed25519.PrivateKey) *big.Int {
	hash := sha512.Sum512(private.Seed())
	hash[0] &= 248
	hash[31] &= 127
	hash[31] |= 64
	return littleEndian(hash[:32])
}

func littleEndian(data []byte) *big.Int {
	reversed := slices.Clone(data)
	slices.Reverse(reversed)
	return new(big.Int).SetBytes(reversed)
}
