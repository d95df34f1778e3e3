package openpgp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Limits of published certificates.
const (
	// MaxPublished is the size limit of a published certificate in bytes, without armor.
	MaxPublished = 256 << 10
	// MaxPublishedFile is the size limit in bytes with armor.
	MaxPublishedFile = 2 * MaxPublished
	// maxCopies is the maximum number of copies of a certificate in one file. It is limited
	// because each merge sorts all signatures.
	maxCopies = 8
)

var errSeveral = unsuitable("several certificates; export one, by its fingerprint")

// Published is a certificate in the form that users download: a [Certificate] with its
// revocations and with certifications by other keys. It is immutable.
type Published struct {
	certPackets
	certificate *Certificate
	revocation  *Revocation // nil if neither the primary key nor the signing subkey is revoked
}

// certPackets holds the unverified packets of a certificate, split into its primary key,
// user ids and subkeys, each with all its signatures.
type certPackets struct {
	primary part
	userIDs []part
	subkeys []part
}

// ParsePublished reads one certificate, binary or armored, as gpg --export writes it. It
// does not verify certifications by other keys; [Published.CertifiedBy] does. It omits
// photo ids and subkeys that cannot sign. Several signing subkeys are an error. A
// revocation certificate, or a revoked copy of the certificate, may precede or follow the
// certificate.
//
// The remaining keys and self-signatures must meet the rules of [ParseCertificate], whose
// errors it returns, and key revocations must verify. An expired or revoked certificate is
// not an error.
func ParsePublished(data []byte) (*Published, error) { return ParsePublishedKey(data, "") }

// ParsePublishedKey is like [ParsePublished], but the caller chooses the signing key by its
// fingerprint. All other subkeys are left out. The error wraps [ErrOtherKey] if there is no such key.
// If signing is empty, ParsePublishedKey does the same as ParsePublished.
func ParsePublishedKey(data []byte, signing string) (*Published, error) {
	p, err := parsePublished(data, signing)
	if err != nil {
		return nil, fmt.Errorf("parsing OpenPGP certificate: %w", err)
	}
	return p, nil
}

func parsePublished(data []byte, signing string) (*Published, error) {
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, unsuitable("it is empty; gpg --export writes nothing if no key has the name")
	}
	copies, err := splitKeyring(data, maxArmored(MaxPublished))
	if err != nil {
		return nil, err
	}
	packets, err := mergeCopies(copies)
	if err != nil {
		return nil, err
	}
	p, err := packets.evaluateKey(signing)
	if err != nil {
		return nil, err
	}
	// Several copies are accepted only if the key is revoked. The copies may have
	// different signing subkeys, and mergeCopies keeps only the subkeys of the first copy.
	// That choice is harmless only for a revoked key.
	if len(copies) > 1 && p.revocation == nil {
		return nil, errSeveral
	}
	return p, nil
}

// mergeCopies merges copies of one certificate into the first copy. The later copies
// contribute user ids and signatures, but no subkeys.
func mergeCopies(copies [][]byte) (certPackets, error) {
	if len(copies) > maxCopies {
		return certPackets{}, errSeveral
	}
	var merged certPackets
	for i, data := range copies {
		other, err := splitCertificate(data)
		switch {
		case err != nil:
			return certPackets{}, err
		case i == 0:
			merged = other
		case bytes.Equal(other.primary.body, merged.primary.body):
			merged.mergeFrom(other)
		case other.primary.raw == nil || merged.primary.raw == nil: // one of the two has no primary key
			return certPackets{}, unsuitable("a signature beside the certificate does not revoke its primary key; it may be the revocation of another key")
		default:
			return certPackets{}, errSeveral
		}
	}
	return merged, nil
}

// evaluateKey reduces cert to one signing key, and then calls [certPackets.evaluate].
// signing is the fingerprint of that key. If it is "", the signing subkey is selected, or
// the primary key if no subkey can sign.
func (cert certPackets) evaluateKey(signing string) (*Published, error) {
	if cert.primary.raw == nil {
		return nil, unsuitable("no primary key; a revocation certificate must be merged with its certificate")
	}
	if signing != "" {
		cert.subkeys = slices.DeleteFunc(cert.subkeys, func(s part) bool { return !s.isKey(signing) })
		if len(cert.subkeys) == 0 && !cert.primary.isKey(signing) {
			return nil, fmt.Errorf("key %s is %w", signing, ErrOtherKey)
		}
		return cert.evaluate()
	}
	// No key was chosen, so keep the subkeys that claim to be able to sign.
	cert.subkeys = slices.DeleteFunc(cert.subkeys, func(s part) bool { return !slices.ContainsFunc(s.signatures, permitsSigning) })
	if len(cert.subkeys) > 1 {
		return nil, unsuitable("%d signing subkeys; export one of them (gpg --export 'SUBKEY!')", len(cert.subkeys))
	}
	return cert.evaluate()
}

func (p packet) isKey(fingerprint string) bool {
	key, err := parseWithGoCrypto[*pgp.PublicKey](p.raw)
	return err == nil && fingerprintOf(key) == fingerprint
}

// splitCertificates applies [splitCertificate] to each certificate of a keyring, and omits
// those that fail. It returns nil if the keyring itself cannot be split.
func splitCertificates(data []byte) []certPackets {
	var all []certPackets
	certificates, _ := SplitKeyring(data)
	for _, certificate := range certificates {
		if packets, err := splitCertificate(certificate); err == nil {
			all = append(all, packets)
		}
	}
	return all
}

// splitCertificate splits a binary certificate into its parts, and verifies nothing. For a
// revocation certificate, which is only a signature, the primary part has no key packet.
func splitCertificate(data []byte) (certPackets, error) {
	if len(data) > MaxPublished {
		return certPackets{}, malformed("more than the %d bytes allowed", MaxPublished)
	}
	var packets certPackets
	current := &packets.primary
	for position := 0; len(data) > 0; position++ {
		p, rest, err := readPacket(data)
		if err != nil {
			return certPackets{}, err
		}
		data = rest
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return certPackets{}, errSecretKey
		case isKeyRevocation(p):
			// An operator may have appended the revocation to the file, after a part that
			// is later omitted.
			packets.primary.signatures = append(packets.primary.signatures, p)
		case p.tag == tagSignature:
			current.signatures = append(current.signatures, p)
		case p.tag == tagPublicKey && position == 0:
			packets.primary.packet = p
		case p.tag == tagPublicKey:
			return certPackets{}, errSeveral
		case p.tag == tagUserID:
			packets.userIDs = append(packets.userIDs, part{packet: p})
			current = &packets.userIDs[len(packets.userIDs)-1]
		case p.tag == tagPublicSubkey:
			packets.subkeys = append(packets.subkeys, part{packet: p})
			current = &packets.subkeys[len(packets.subkeys)-1]
		case p.tag == tagUserAttribute:
			// Drop the photo id, together with the signatures that follow it.
			current = new(part)
		default:
			return certPackets{}, malformed("packet of type %d at place %d does not belong in a certificate", p.tag, position)
		}
	}
	return packets, nil
}

// evaluate verifies the self-signatures and the revocations, and derives the [Certificate] that a
// signer uses.
func (cert certPackets) evaluate() (*Published, error) {
	if len(cert.encode()) > MaxPublished {
		return nil, malformed("more than the %d bytes allowed", MaxPublished)
	}
	primary, err := parsePublicKey(cert.primary.body)
	if err != nil {
		return nil, err
	}
	// parseCertificate refuses revocations and certifications by other keys, so reduced is
	// built without them.
	reduced := certPackets{primary: part{packet: cert.primary.packet}}
	for _, id := range cert.userIDs {
		id.signatures = slices.DeleteFunc(slices.Clone(id.signatures), func(s packet) bool { return !issuedBy(s, primary.fingerprint) })
		revoked, err := isUserIDRevoked(primary, id)
		if err != nil {
			return nil, err
		}
		if !revoked {
			reduced.userIDs = append(reduced.userIDs, withoutReplacedSHA1(id))
		}
	}
	for _, subkey := range cert.subkeys {
		subkey.signatures = slices.DeleteFunc(slices.Clone(subkey.signatures), ofType(typeSubRevocation))
		reduced.subkeys = append(reduced.subkeys, withoutReplacedSHA1(subkey))
	}
	p := &Published{certPackets: cert}
	p.certificate, err = parseCertificate(reduced.encode())
	if err != nil {
		return nil, err
	}
	p.revocation, err = cert.worstRevocation(p.certificate)
	if err != nil {
		return nil, err
	}
	return p, nil
}

// withoutReplacedSHA1 returns p without the SHA-1 self-signatures that a newer
// self-signature has replaced. They must be tolerated, because a repaired certificate
// regains them whenever it is merged with an old copy.
func withoutReplacedSHA1(p part) part {
	if len(p.signatures) == 0 {
		return p
	}
	newest := slices.MaxFunc(p.signatures, byTime)
	p.signatures = slices.DeleteFunc(slices.Clone(p.signatures), func(s packet) bool {
		weak := usesSHA1(s.body) || usesSHA1(claimedSubpacket(s, subEmbedded))
		replaced := byTime(s, newest) < 0
		return weak && replaced
	})
	return p
}

func (cert certPackets) encode() []byte {
	var raw []byte
	for _, p := range slices.Concat([]part{cert.primary}, cert.userIDs, cert.subkeys) {
		raw = append(raw, p.raw...)
		for _, s := range p.signatures {
			raw = append(raw, s.raw...)
		}
	}
	return raw
}

// Certificate returns the form that a signer uses and that evidence contains: without
// revocations, revoked user ids and certifications by others. Check [Published.Revocation]
// before you sign with it or trust it.
func (p *Published) Certificate() *Certificate { return p.certificate }

// Revocation returns the revocation of the primary key or of the signing subkey, or false
// if there is none. If there are several, it returns the one that invalidates the most
// signatures.
func (p *Published) Revocation() (Revocation, bool) {
	if p.revocation == nil {
		return Revocation{}, false
	}
	return *p.revocation, true
}

// Binary returns the certificate with its revocations and certifications, without armor.
func (p *Published) Binary() []byte { return p.encode() }

// Armor returns [Published.Binary] in armored form. The encoding is deterministic.
func (p *Published) Armor() []byte { return encodeArmor(blockCertificate, p.encode()) }

// ofType returns a function that reports whether a signature packet is of version 4 and has
// the type kind.
func ofType(kind byte) func(packet) bool {
	return func(p packet) bool { return len(p.body) > 1 && p.body[0] == version4 && p.body[1] == kind }
}

// signatureHead is the size of version, type, algorithm, hash, and the length of the hashed subpackets.
const signatureHead = 6

// signatureAreas splits a version 4 signature packet of any algorithm into the signed part,
// the unhashed subpackets and the rest, which holds the signature value. ok is false if the
// packet is of another version or ends before the end of its subpackets.
func signatureAreas(p packet) (signed, unhashed, value []byte, ok bool) {
	if len(p.body) < signatureHead || p.body[0] != version4 {
		return nil, nil, nil, false
	}
	signed, rest, err := cutAfter(p.body, signatureHead+uint64(binary.BigEndian.Uint16(p.body[signatureHead-2:])))
	if err != nil || len(rest) < 2 {
		return nil, nil, nil, false
	}
	unhashed, value, err = cutAfter(rest[2:], uint64(binary.BigEndian.Uint16(rest)))
	return signed, unhashed, value, err == nil
}

// claimedSubpacket returns the content of the first subpacket of a kind in a signature, hashed or not, or
// nil. Nothing is verified.
func claimedSubpacket(p packet, kind byte) []byte {
	signed, unhashed, _, ok := signatureAreas(p)
	if !ok {
		return nil
	}
	list, _ := readSubpackets(slices.Concat(signed[signatureHead:], unhashed)) // a damaged area gives an empty list
	if i := slices.IndexFunc(list, func(s subpacket) bool { return s.kind == kind }); i >= 0 {
		return list[i].content
	}
	return nil
}

// issuedBy reports whether the signature p names issuer as its issuer. It does not verify
// the signature.
func issuedBy(p packet, issuer fingerprint) bool {
	return bytes.Equal(claimedSubpacket(p, subIssuer), issuer.keyID()) || bytes.HasSuffix(claimedSubpacket(p, subIssuerFingerprint), issuer[:])
}

// permitsSigning reports whether the key flags in the signature p allow signing. It does
// not verify the signature.
func permitsSigning(p packet) bool {
	flags := claimedSubpacket(p, subKeyFlags)
	return len(flags) > 0 && flags[0]&flagSign != 0
}
