package openpgp

import (
	"bytes"
	"hash"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// toGoCrypto returns p as a key of the library go-crypto. This package has its own OpenPGP
// encoder and parser, and uses go-crypto as an independent implementation (the "second
// reader" in errors) to verify self-signatures and to check the signatures that it makes.
func (p publicKey) toGoCrypto() (*pgp.PublicKey, error) {
	return parseWithGoCrypto[*pgp.PublicKey](appendPacket(nil, tagPublicKey, p.body))
}

// toGoCryptoPair returns the key p and the packet signature as go-crypto values.
func toGoCryptoPair(p publicKey, signature []byte) (*pgp.PublicKey, *pgp.Signature, error) {
	key, err := p.toGoCrypto()
	if err != nil {
		return nil, nil, err
	}
	s, err := parseWithGoCrypto[*pgp.Signature](signature)
	return key, s, err
}

// verifyWithGoCrypto verifies a signature packet with go-crypto. h must already have hashed the signed data.
func verifyWithGoCrypto(p publicKey, signature []byte, h hash.Hash) error {
	key, s, err := toGoCryptoPair(p, signature)
	if err != nil {
		return err
	}
	return key.VerifySignature(h, s)
}

func parseWithGoCrypto[T pgp.Packet](raw []byte) (T, error) {
	var none T
	p, err := pgp.Read(bytes.NewReader(raw))
	if err != nil {
		return none, malformed("second reader: %w", err)
	}
	typed, ok := p.(T)
	if !ok {
		return none, malformed("second reader: packet is a %T", p)
	}
	return typed, nil
}
