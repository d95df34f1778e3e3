package keyring

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Packet types (RFC 9580 §5).
const (
	tagSignature     = 2
	tagSecretKey     = 5
	tagPublicKey     = 6
	tagSecretSubkey  = 7
	tagUserID        = 13
	tagPublicSubkey  = 14
	tagUserAttribute = 17
)

// certificate is an OpenPGP primary key with its subkeys, parsed to show what clients (apt,
// rpm and pacman) would see. An unreadable key is an error instead of being skipped, and a
// revocation counts only among the signatures that directly follow its key.
type certificate struct {
	binary []byte
	keys   []*key // the primary key comes first
}

// key is a primary key or a subkey.
type key struct {
	*packet.PublicKey

	signatures []*packet.Signature // the signatures that directly follow the key, where clients look for a revocation
}

func (k *key) fingerprint() string { return fmt.Sprintf("%X", k.Fingerprint) }

// parseCertificates parses a binary keyring.
func parseCertificates(keyring []byte) ([]certificate, error) {
	parts, err := openpgp.SplitKeyring(keyring)
	if err != nil {
		return nil, err
	}
	var all []certificate
	for _, binary := range parts {
		keys, err := parseKeys(binary)
		if err != nil {
			return nil, err
		}
		all = append(all, certificate{binary, keys})
	}
	return all, nil
}

// parseKeys returns the keys of one binary certificate.
func parseKeys(binary []byte) ([]*key, error) {
	var keys []*key
	var current *key // nil after a user ID
	packets := packet.NewOpaqueReader(bytes.NewReader(binary))
	for {
		p, err := packets.Next()
		if errors.Is(err, io.EOF) {
			return keys, nil
		}
		if err != nil {
			return nil, err
		}
		switch {
		case p.Tag == tagSecretKey, p.Tag == tagSecretSubkey:
			return nil, errSecretKey
		case len(keys) == 0 && p.Tag != tagPublicKey:
			return nil, errors.New("a certificate does not begin with its primary key")
		case p.Tag == tagPublicKey, p.Tag == tagPublicSubkey:
			public, err := parsePacket[*packet.PublicKey](p)
			if err != nil {
				return nil, fmt.Errorf("a key cannot be read: %w", err)
			}
			current = &key{PublicKey: public}
			keys = append(keys, current)
		case p.Tag == tagUserID, p.Tag == tagUserAttribute:
			current = nil
		case p.Tag == tagSignature:
			// An unreadable signature adds no key, and does not count as a revocation.
			if s, err := parsePacket[*packet.Signature](p); err == nil && current != nil {
				current.signatures = append(current.signatures, s)
			}
		default:
			return nil, fmt.Errorf("a packet of type %d does not belong in a certificate", p.Tag)
		}
	}
}

func parsePacket[T packet.Packet](p *packet.OpaquePacket) (T, error) {
	parsed, err := p.Parse()
	typed, ok := parsed.(T)
	if err == nil && !ok {
		err = fmt.Errorf("unexpected packet of type %d", p.Tag)
	}
	return typed, err
}

// isRevokedBy reports whether s is a valid revocation of k, which is a key of c. A
// revocation that k issued for itself as a primary key also counts if k is a subkey in c,
// because a thief can bind a stolen key to a new primary key.
func (c certificate) isRevokedBy(k *key, s *packet.Signature) bool {
	switch s.SigType {
	case packet.SigTypeKeyRevocation:
		return k.VerifyRevocationSignature(s) == nil
	case packet.SigTypeSubkeyRevocation:
		return c.keys[0].VerifySubkeyRevocationSignature(s, k.PublicKey) == nil
	default:
		return false
	}
}

// hasRevocation reports whether c has a valid copy of revocation where clients look for it,
// directly after k. If k is a subkey, a revocation of the type for primary keys never
// counts, because clients ignore it there.
func (c certificate) hasRevocation(k *key, revocation *packet.Signature) bool {
	if k.IsSubkey && revocation.SigType == packet.SigTypeKeyRevocation {
		return false
	}
	return slices.ContainsFunc(k.signatures, func(s *packet.Signature) bool {
		// The signed part has the time and the reason, which decide whether signatures stay valid.
		return bytes.Equal(s.HashSuffix, revocation.HashSuffix) && c.isRevokedBy(k, s)
	})
}
