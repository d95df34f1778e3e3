package openpgp

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// strongHashes are the hash functions that another party's signature on a file or a text
// may use.
var strongHashes = []crypto.Hash{crypto.SHA224, crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA3_256, crypto.SHA3_512}

// PersonalSignature is a detached signature that a person made with a program such as gpg
// or sq, for example on a Git tag. [PersonalKey.Verify] verifies it against that person's
// certificate.
type PersonalSignature struct{ packet *pgp.Signature }

// ParsePersonalSignature reads one armored signature on a file or a text, and does not verify
// it. It refuses hash functions weaker than SHA-2, and critical notations. Errors wrap
// [ErrMalformed].
func ParsePersonalSignature(armored []byte) (*PersonalSignature, error) {
	binary, err := decodeArmor(blockSignature, armored, MaxSignature)
	if err != nil {
		return nil, err
	}
	first, rest, err := readPacket(binary)
	if err != nil {
		return nil, err
	}
	if first.tag != tagSignature || len(rest) > 0 {
		return nil, malformed("not exactly one signature")
	}
	p, err := pgp.Read(bytes.NewReader(first.raw))
	if err != nil {
		return nil, malformed("%w", err)
	}
	s, ok := p.(*pgp.Signature)
	switch {
	case !ok || s.SigType != pgp.SigTypeBinary && s.SigType != pgp.SigTypeText:
		return nil, malformed("not a signature on a file or a text")
	case s.IssuerKeyId == nil:
		return nil, malformed("the signature does not name its key")
	case !slices.Contains(strongHashes, s.Hash):
		return nil, malformed("the signature uses %s, which is too weak", s.Hash)
	case hasCriticalNotation(s):
		return nil, malformed("the signature has a critical notation")
	}
	return &PersonalSignature{s}, nil
}

func hasCriticalNotation(s *pgp.Signature) bool {
	return slices.ContainsFunc(s.Notations, func(n *pgp.Notation) bool { return n.IsCritical })
}

// Issuer returns the fingerprint of the key or subkey that the signature names, or else its
// key id. The value is not verified.
func (s *PersonalSignature) Issuer() string {
	if len(s.packet.IssuerFingerprint) > 0 {
		return fmt.Sprintf("%X", s.packet.IssuerFingerprint)
	}
	return fmt.Sprintf("%016X", *s.packet.IssuerKeyId)
}

// Verify verifies the signature s over data. The key must have been valid at the
// signature's creation time. A revocation also invalidates earlier signatures, unless its
// reason is [Superseded] or [Retired]. Verify does not read the clock, so it ignores an
// expiry of the signature itself.
//
// The error wraps [ErrOtherKey] if the signature names no signing key of the certificate.
// Other errors wrap [ErrBadSignature] or [ErrNotValidThen], or report that the key is weak
// or revoked.
func (k *PersonalKey) Verify(s *PersonalSignature, data []byte) error {
	i := slices.IndexFunc(k.signers, func(p personalSigner) bool { return s.packet.CheckKeyIdOrFingerprint(p.key) })
	if i < 0 {
		return ErrOtherKey
	}
	signer := k.signers[i]
	end, err := signer.signingEnd()
	if err != nil {
		return err
	}
	digest, err := s.packet.PrepareVerify()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadSignature, err)
	}
	input := digest
	if s.packet.SigType == pgp.SigTypeText {
		input = gocrypto.NewCanonicalTextHash(digest)
	}
	input.Write(data)
	if err := signer.key.VerifySignature(digest, s.packet); err != nil {
		return ErrBadSignature
	}
	made := s.packet.CreationTime.UTC()
	switch {
	case made.Before(signer.key.CreationTime):
		return fmt.Errorf("%w: signed at %s, before the key was made", ErrNotValidThen, made.Format(time.RFC3339))
	case !end.IsZero() && !made.Before(end):
		return fmt.Errorf("%w: signed at %s, but the key expired or was revoked at %s", ErrNotValidThen, made.Format(time.RFC3339), end.Format(time.RFC3339))
	}
	return nil
}
