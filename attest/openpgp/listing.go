package openpgp

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// ListedKey describes a primary key or a subkey as its newest self-signatures claim it to
// be. Nothing is verified, so use it only to choose a key or to give advice.
type ListedKey struct {
	Fingerprint string
	Created     time.Time
	Renewed     time.Time // time of the newest self-signature
	Expires     time.Time // zero: never
	Supported   bool      // [ParseCertificate] accepts the key's algorithm and size
	// Signs is true if the key flags allow signing.
	Signs bool
	// Revoked is true if a revocation is attached to this key itself.
	Revoked bool
	// SHA1 is true if the newest self-signature of the subkey, or of an unrevoked user id
	// of the primary key, uses SHA-1. SHA1Back is true if the back-signature uses SHA-1.
	// With that signature, a subkey confirms that it belongs to the primary key.
	SHA1, SHA1Back bool
}

// ListKeys returns the keys of one certificate, binary or armored, with the primary key
// first. It also reads certificates that [ParsePublished] refuses, and omits subkeys that
// it cannot parse. It returns nil unless the data has exactly one readable certificate, of
// version 4.
func ListKeys(certificate []byte) []ListedKey {
	all := splitCertificates(certificate)
	if len(all) != 1 {
		return nil
	}
	cert := all[0]
	primary, err := parseWithGoCrypto[*pgp.PublicKey](cert.primary.raw)
	if err != nil || primary.Version != version4 {
		return nil
	}
	issuer := fingerprint(primary.Fingerprint)
	keys := []ListedKey{listKey(primary, cert.primary, issuer, cert.userIDs...)}
	for _, subkey := range cert.subkeys {
		if key, err := parseWithGoCrypto[*pgp.PublicKey](subkey.raw); err == nil {
			keys = append(keys, listKey(key, subkey, issuer, subkey))
		}
	}
	return keys
}

// listKey describes key. own has the key's packet and its revocations, and issuer is the
// fingerprint of the primary key. selfSigned holds the parts with the key's
// self-signatures: the user ids for a primary key, and the subkey's own part for a subkey.
func listKey(key *pgp.PublicKey, own part, issuer fingerprint, selfSigned ...part) ListedKey {
	_, err := parsePublicKey(own.body)
	k := ListedKey{Fingerprint: fingerprintOf(key), Created: key.CreationTime.UTC(), Supported: err == nil, Revoked: slices.ContainsFunc(own.signatures, revokesKey)}
	for _, p := range selfSigned {
		// Use the newest signature that names the primary key as its issuer and does not
		// revoke a key. Skip a part without such a signature, and a revoked user id.
		signatures := slices.DeleteFunc(slices.Clone(p.signatures), func(s packet) bool { return !issuedBy(s, issuer) || revokesKey(s) })
		if len(signatures) == 0 || slices.ContainsFunc(signatures, ofType(typeUserRevocation)) {
			continue
		}
		s := slices.MaxFunc(signatures, byTime)
		if at := decodeTime(claimedNumber(s, subCreationTime)); at.After(k.Renewed) {
			k.Renewed = at
		}
		// A lifetime of zero means no expiry. Of several user ids, the earliest expiry
		// counts.
		end := k.Created.Add(time.Duration(claimedNumber(s, subKeyLifetime)) * time.Second)
		if end.After(k.Created) && (k.Expires.IsZero() || end.Before(k.Expires)) {
			k.Expires = end
		}
		k.Signs = k.Signs || permitsSigning(s)
		k.SHA1 = k.SHA1 || usesSHA1(s.body)
		k.SHA1Back = usesSHA1(claimedSubpacket(s, subEmbedded))
	}
	return k
}

// claimedNumber returns the unverified value of the four-byte subpacket of type kind in the
// signature s, or 0 if there is none.
func claimedNumber(s packet, kind byte) uint32 {
	if content := claimedSubpacket(s, kind); len(content) == 4 {
		return binary.BigEndian.Uint32(content)
	}
	return 0
}

// byTime compares signatures by their unverified creation times, which are big-endian.
func byTime(a, b packet) int {
	return bytes.Compare(claimedSubpacket(a, subCreationTime), claimedSubpacket(b, subCreationTime))
}

// usesSHA1 reports whether body is the body of a version 4 signature packet that uses
// SHA-1.
func usesSHA1(body []byte) bool { return len(body) > 3 && body[0] == version4 && body[3] == hashSHA1 }
