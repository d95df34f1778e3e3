package openpgp

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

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

// ErrInvalidates reports that a certificate cannot replace an earlier version of itself,
// because signatures would no longer verify, or a revocation would be lost.
var ErrInvalidates = errors.New("it cannot replace the earlier version of the certificate")

// Merge returns a copy of p with the user ids and signatures that file adds to it. No
// packet is removed. The file is binary or armored, and contains another version of the
// certificate or a revocation certificate. Other certificates and other subkeys in it are
// ignored.
//
// The error wraps [ErrOtherKey] if file can be read, but nothing in it is about this
// certificate. The result must pass the checks of [ParsePublished], whose errors Merge
// returns.
func (p *Published) Merge(file []byte) (*Published, error) {
	merged, err := p.merge(file)
	if err != nil {
		return nil, fmt.Errorf("merging into certificate %s: %w", p.certificate.PrimaryFingerprint(), err)
	}
	return merged, nil
}

func (p *Published) merge(file []byte) (*Published, error) {
	certificates, err := SplitKeyring(file)
	if err != nil {
		return nil, err
	}
	merged := p.clone()
	found := false
	for _, data := range certificates {
		other, err := splitCertificate(data)
		if err != nil {
			return nil, err
		}
		byPrimary := func(s packet) bool { return issuedBy(s, p.certificate.primary.fingerprint) }
		hasSamePrimary := bytes.Equal(other.primary.body, merged.primary.body)
		// A revocation certificate contains no key, so only its issuer identifies the key
		// that it belongs to.
		isOwnRevocation := other.primary.raw == nil && slices.ContainsFunc(other.primary.signatures, byPrimary)
		if hasSamePrimary || isOwnRevocation {
			merged.mergeFrom(other)
			found = true
		}
	}
	if !found {
		return nil, fmt.Errorf("the file is about another key: %w", ErrOtherKey)
	}
	return merged.evaluate()
}

// clone returns a copy of cert into which signatures can be merged without changing cert.
func (cert certPackets) clone() certPackets {
	return certPackets{primary: cert.primary, userIDs: slices.Clone(cert.userIDs), subkeys: slices.Clone(cert.subkeys)}
}

// mergeFrom adds the user ids and signatures of another version of the certificate, but no subkeys.
func (cert *certPackets) mergeFrom(other certPackets) {
	cert.primary.mergeFrom(other.primary)
	for _, id := range other.userIDs {
		i := indexOf(cert.userIDs, id)
		if i < 0 {
			i = len(cert.userIDs)
			cert.userIDs = append(cert.userIDs, part{packet: id.packet})
		}
		cert.userIDs[i].mergeFrom(id)
	}
	for _, subkey := range other.subkeys {
		if i := indexOf(cert.subkeys, subkey); i >= 0 {
			cert.subkeys[i].mergeFrom(subkey)
		}
	}
}

func indexOf(list []part, wanted part) int {
	return slices.IndexFunc(list, func(p part) bool { return bytes.Equal(p.body, wanted.body) })
}

// mergeFrom adds the signatures of other that p lacks. It sorts all signatures by their time, so that
// the order of merges does not matter.
func (p *part) mergeFrom(other part) {
	p.signatures = slices.Clone(p.signatures)
	for _, s := range other.signatures {
		if !p.hasSignature(s) {
			p.signatures = append(p.signatures, s)
		}
	}
	slices.SortStableFunc(p.signatures, func(a, b packet) int {
		return cmp.Or(byTime(a, b), bytes.Compare(a.body, b.body))
	})
}

// hasSignature reports whether p contains signature. It compares only the signed part and
// the value, because programs frame the same signature in different ways, and add unhashed
// subpackets.
func (p *part) hasSignature(signature packet) bool {
	signed, _, value, ok := signatureAreas(signature)
	return slices.ContainsFunc(p.signatures, func(s packet) bool {
		if !ok {
			return bytes.Equal(s.body, signature.body)
		}
		return bytes.HasPrefix(s.body, signed) && bytes.HasSuffix(s.body, value)
	})
}

// CheckReplaces checks that p can replace earlier, a previous version of the certificate,
// without invalidating signatures other than by a revocation. p must have the same keys, at
// least the same period of validity, and all self-signatures and revocations of earlier.
// The error wraps [ErrOtherKey] or [ErrInvalidates].
//
// The old self-signatures are needed because Sequoia's verifier sqv checks a signature
// against the self-signature that was the newest when the signature was made.
func (p *Published) CheckReplaces(earlier *Published) error {
	c, was := p.certificate, earlier.certificate
	if c.primary.fingerprint != was.primary.fingerprint || c.signing.fingerprint != was.signing.fingerprint {
		return fmt.Errorf("key %s is %w %s", c.Fingerprint(), ErrOtherKey, was.Fingerprint())
	}
	// Each signature that the primary key made in earlier must be on the same part of p.
	all := slices.Concat([]part{p.primary}, p.userIDs, p.subkeys)
	for _, old := range slices.Concat([]part{earlier.primary}, earlier.userIDs, earlier.subkeys) {
		i := indexOf(all, old)
		for _, s := range old.signatures {
			if !issuedBy(s, was.primary.fingerprint) {
				continue // no signature depends on a certification by another key
			}
			if i >= 0 && all[i].hasSignature(s) {
				continue
			}
			if revokesKey(s) {
				return fmt.Errorf("%w: it lacks the revocation", ErrInvalidates)
			}
			return fmt.Errorf("%w: it lacks a self-signature, without which earlier signatures are invalid", ErrInvalidates)
		}
	}
	if c.validFrom.After(was.validFrom) {
		return fmt.Errorf("%w: signatures before %s would be invalid", ErrInvalidates, c.validFrom.Format(time.RFC3339))
	}
	expiresEarlier := !c.expires.IsZero() && (was.expires.IsZero() || c.expires.Before(was.expires))
	if expiresEarlier {
		return fmt.Errorf("%w: it shortens the validity to %s", ErrInvalidates, c.expires.Format(time.RFC3339))
	}
	return nil
}

// Joined is a certificate with any number of subkeys. Clients need this form, because rpm 4
// keeps only one certificate for each primary key, and ignores a second one.
type Joined struct {
	certPackets
	key publicKey // the primary key
}

// Join returns one certificate for each primary key, in the order of their first occurrence
// in list. That certificate has the user ids, subkeys and signatures of all certificates in
// list with this primary key.
func Join(list ...*Published) []*Joined {
	var all []*Joined
	for _, p := range list {
		key := p.certificate.primary
		i := slices.IndexFunc(all, func(j *Joined) bool { return j.key.fingerprint == key.fingerprint })
		if i < 0 {
			all = append(all, &Joined{p.clone(), key})
			continue
		}
		all[i].mergeFrom(p.certPackets)
		for _, subkey := range p.subkeys {
			all[i].addSubkey(subkey)
		}
	}
	return all
}

// AddSubkeys adds the subkeys that j's primary key has in keyring, binary or armored,
// except those whose fingerprints are in except. It includes subkeys of any use, even if
// they are expired or revoked. The keyring is not trusted: signatures that do not verify
// are omitted, and so is a subkey without a valid signature. Keys and keyrings that cannot
// be parsed are ignored.
func (j *Joined) AddSubkeys(keyring []byte, except ...string) {
	for _, other := range splitCertificates(keyring) {
		if !bytes.Equal(other.primary.body, j.primary.body) {
			continue
		}
		for _, subkey := range other.subkeys {
			key, err := parseWithGoCrypto[*pgp.PublicKey](subkey.raw)
			if err != nil || slices.Contains(except, fingerprintOf(key)) {
				continue
			}
			subkey.signatures = slices.DeleteFunc(subkey.signatures, func(s packet) bool { return !j.bindsOrRevokes(key, s) })
			if len(subkey.signatures) > 0 {
				j.addSubkey(subkey)
			}
		}
	}
}

// bindsOrRevokes reports whether signature is a valid binding or revocation of subkey by
// j's primary key.
func (j *Joined) bindsOrRevokes(subkey *pgp.PublicKey, signature packet) bool {
	primary, s, err := toGoCryptoPair(j.key, signature.raw)
	if err != nil {
		return false
	}
	if s.SigType == pgp.SigTypeSubkeyRevocation {
		return primary.VerifySubkeyRevocationSignature(s, subkey) == nil
	}
	return s.SigType == pgp.SigTypeSubkeyBinding && primary.VerifyKeySignature(subkey, s) == nil
}

// addSubkey adds a subkey, or its new signatures. It keeps the subkeys sorted by their
// bytes. These begin with the version and the creation time, so within a version the oldest
// subkey comes first.
func (j *Joined) addSubkey(subkey part) {
	i, found := slices.BinarySearchFunc(j.subkeys, subkey, func(a, b part) int { return bytes.Compare(a.body, b.body) })
	if !found {
		j.subkeys = slices.Insert(j.subkeys, i, part{packet: subkey.packet})
	}
	j.subkeys[i].mergeFrom(subkey)
}

// Fingerprint returns the fingerprint of the primary key.
func (j *Joined) Fingerprint() string { return j.key.fingerprint.String() }

// Binary returns the certificate without armor.
func (j *Joined) Binary() []byte { return j.encode() }

// Armor returns [Joined.Binary] in armored form. The result is always the same.
func (j *Joined) Armor() []byte { return encodeArmor(blockCertificate, j.encode()) }
