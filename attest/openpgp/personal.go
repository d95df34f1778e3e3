package openpgp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// minPersonalRSABits is the minimum size of an RSA key whose signatures a [PersonalKey]
// accepts.
const minPersonalRSABits = 2048

// PersonalKey is a person's certificate as gpg or sq creates it, with any number of subkeys
// and any algorithm that go-crypto reads. It verifies that person's signatures, for example
// on Git tags.
type PersonalKey struct {
	// minimal is the reduced certificate that Binary returns.
	minimal []byte
	signers []personalSigner
}

// personalSigner is a primary key or a subkey that is meant for signatures.
type personalSigner struct {
	key *pgp.PublicKey
	// expires is zero if the key never expires. The newest self-signatures determine it, so
	// a renewal also covers the time before the renewal.
	expires     time.Time
	revocations []*pgp.Signature // the revocations of this key and of the primary key
}

// ParsePersonalKey reads one binary certificate of at most [MaxKeyring] bytes, and verifies
// its self-signatures. An expired or revoked key is no error, but before version 6 the
// certificate needs a user id that is not revoked. Errors wrap [ErrMalformed].
func ParsePersonalKey(data []byte) (*PersonalKey, error) {
	if len(data) > MaxKeyring {
		return nil, malformed("%d bytes, at most %d allowed", len(data), MaxKeyring)
	}
	readable, err := readablePackets(data)
	if err != nil {
		return nil, err
	}
	entity, err := gocrypto.ReadEntity(pgp.NewReader(bytes.NewReader(readable)))
	if err != nil {
		return nil, malformed("%w", err)
	}

	// Write the reduced certificate for Binary while collecting the signing keys.
	var minimal bytes.Buffer
	var errs []error
	// keep writes signatures to minimal. The errors of all writes are checked together at
	// the end.
	keep := func(signatures ...*pgp.Signature) {
		for _, s := range signatures {
			errs = append(errs, s.Serialize(&minimal))
		}
	}
	errs = append(errs, entity.PrimaryKey.Serialize(&minimal))
	keep(entity.Revocations...)
	// self becomes the self-signature that gives the primary key's flags and expiry. Only
	// version 6 has such a signature on the key itself.
	self := entity.SelfSignature
	if self != nil {
		keep(self)
	}
	for _, name := range slices.Sorted(maps.Keys(entity.Identities)) {
		id := entity.Identities[name]
		if !isValidIdentity(id) {
			continue
		}
		errs = append(errs, id.UserId.Serialize(&minimal))
		keep(id.SelfSignature)
		// Before version 6, self is the newest self-signature on a valid user id.
		isNewest := self == nil || id.SelfSignature.CreationTime.After(self.CreationTime)
		if entity.SelfSignature == nil && isNewest {
			self = id.SelfSignature
		}
	}
	if self == nil {
		return nil, malformed("key %s has no valid user id", fingerprintOf(entity.PrimaryKey))
	}

	var k PersonalKey
	expires := expiryOf(entity.PrimaryKey, self)
	// A primary key without key flags may sign.
	if self.FlagSign || !self.FlagsValid {
		k.signers = append(k.signers, personalSigner{entity.PrimaryKey, expires, entity.Revocations})
	}
	for _, sub := range entity.Subkeys {
		// If this flag is set, go-crypto has also verified the back-signature, by which the
		// subkey confirms that it belongs to the primary key.
		if !sub.Sig.FlagSign {
			continue
		}
		errs = append(errs, sub.PublicKey.Serialize(&minimal))
		keep(sub.Sig)
		keep(sub.Revocations...)
		k.signers = append(k.signers, personalSigner{
			sub.PublicKey, earlierExpiry(expires, expiryOf(sub.PublicKey, sub.Sig)), slices.Concat(entity.Revocations, sub.Revocations),
		})
	}
	if err := errors.Join(errs...); err != nil {
		return nil, malformed("%w", err)
	}
	k.minimal = minimal.Bytes()
	return &k, nil
}

// isValidIdentity reports whether a user id has a self-signature that is newer than all its revocations.
func isValidIdentity(id *gocrypto.Identity) bool {
	if id.SelfSignature == nil {
		return false
	}
	inEffect := func(revocation *pgp.Signature) bool {
		return !revocation.CreationTime.Before(id.SelfSignature.CreationTime)
	}
	return !slices.ContainsFunc(id.Revocations, inEffect)
}

// expiryOf returns when a key or its self-signature expires, or zero for never.
func expiryOf(key *pgp.PublicKey, self *pgp.Signature) time.Time {
	return earlierExpiry(lifetimeEnd(key.CreationTime, self.KeyLifetimeSecs), signatureEnd(self))
}

func signatureEnd(s *pgp.Signature) time.Time { return lifetimeEnd(s.CreationTime, s.SigLifetimeSecs) }

func lifetimeEnd(start time.Time, seconds *uint32) time.Time {
	if seconds == nil || *seconds == 0 {
		return time.Time{}
	}
	return start.Add(time.Duration(*seconds) * time.Second).UTC()
}

// earlierExpiry returns the earlier of a and b, where the zero time means never.
func earlierExpiry(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Binary returns the certificate reduced to the packets that are needed to verify
// signatures: the primary key, valid user ids and signing subkeys with their newest
// self-signatures, and revocations of keys.
func (k *PersonalKey) Binary() []byte { return bytes.Clone(k.minimal) }

// End returns the time from which no key of the certificate can sign, because the last key
// has expired or was retired. It ignores keys that are weak, or whose revocation also
// invalidates earlier signatures, and returns an error if no signing key remains. It
// returns the zero time if a remaining key neither expires nor was retired.
func (k *PersonalKey) End() (time.Time, error) {
	var last time.Time
	why := errors.New("the certificate has no key for signatures")
	for _, s := range k.signers {
		end, err := s.signingEnd()
		switch {
		case err != nil:
			why = err
		case end.IsZero():
			return end, nil
		case end.After(last):
			last = end
		}
	}
	if last.IsZero() {
		return last, why
	}
	return last, nil
}

// signingEnd is like [PersonalKey.End], but for the single key s.
func (s personalSigner) signingEnd() (time.Time, error) {
	name := fingerprintOf(s.key)
	switch s.key.PubKeyAlgo {
	case pgp.PubKeyAlgoDSA:
		return time.Time{}, fmt.Errorf("key %s uses DSA, which is too weak", name)
	case pgp.PubKeyAlgoRSA, pgp.PubKeyAlgoRSASignOnly:
		if bits, _ := s.key.BitLength(); bits < minPersonalRSABits {
			return time.Time{}, fmt.Errorf("RSA key %s has %d bits, at least %d required", name, bits, minPersonalRSABits)
		}
	default:
	}
	retired, revoked := endByRevocation(s.revocations)
	if revoked {
		return time.Time{}, fmt.Errorf("key %s is revoked", name)
	}
	return earlierExpiry(s.expires, retired), nil
}

// endByRevocation returns the earliest time at which revocations mark a key as superseded
// or retired, or zero. If a revocation has any other reason or none, it returns zero and
// true. Such a revocation invalidates all signatures, because the thief of a key can
// backdate a signature.
func endByRevocation(revocations []*pgp.Signature) (end time.Time, invalidatesAll bool) {
	for _, r := range revocations {
		if r.RevocationReason == nil || !Reason(*r.RevocationReason).KeepsEarlier() {
			return time.Time{}, true
		}
		end = earlierExpiry(end, r.CreationTime.UTC())
	}
	return end, false
}

// SignsWith reports whether the primary key or subkey with this fingerprint is meant for signatures.
func (k *PersonalKey) SignsWith(fingerprint string) bool {
	return slices.ContainsFunc(k.signers, func(s personalSigner) bool { return fingerprintOf(s.key) == fingerprint })
}

// Includes reports whether k accepts every signature that earlier, a previous version of
// the certificate, accepts. That holds after a renewal, but not if a key that could sign
// was left out, or was revoked before its expiry.
func (k *PersonalKey) Includes(earlier *PersonalKey) bool {
	for _, was := range earlier.signers {
		earlierEnd, err := was.signingEnd()
		if err != nil {
			continue // earlier accepts no signature by this weak or revoked key
		}
		kept := slices.ContainsFunc(k.signers, func(s personalSigner) bool {
			end, err := s.signingEnd()
			if err != nil {
				return false
			}
			lastsAsLong := earlierExpiry(earlierEnd, end).Equal(earlierEnd)
			return fingerprintOf(s.key) == fingerprintOf(was.key) && lastsAsLong
		})
		if !kept {
			return false
		}
	}
	return true
}

// readablePackets returns the certificate in data without the packets that gpg ignores but
// that would make go-crypto refuse the whole certificate. These are subkeys that cannot be
// parsed or have no binding (the primary key's signature on them), and misplaced
// signatures, which old key servers added. It also omits pictures and unsigned user ids.
//
// A revocation of the primary key is kept wherever it occurs. If a subkey is omitted, so
// are its signatures. A misplaced revocation of a subkey is an error.
func readablePackets(data []byte) ([]byte, error) {
	var parts []part
	for len(data) > 0 {
		p, rest, err := readPacket(data)
		if err != nil {
			return nil, err
		}
		data = rest
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, errSecretKey
		case (p.tag == tagPublicKey) != (parts == nil): // the first packet, and no other, must be a primary key
			return nil, malformed("not exactly one certificate")
		case p.tag == tagSignature:
			owner := &parts[len(parts)-1]
			if signatureType(p.body) == typeKeyRevocation {
				owner = &parts[0]
			}
			owner.signatures = append(owner.signatures, p)
		case slices.Contains([]byte{tagPublicKey, tagUserID, tagUserAttribute, tagPublicSubkey}, p.tag):
			parts = append(parts, part{packet: p})
		}
	}

	if parts == nil {
		return nil, malformed("not exactly one certificate")
	}
	primary, err := parseKeyPart(parts[0])
	if err != nil {
		return nil, malformed("primary key: %w", err)
	}

	// Keep the primary key, and each other part that can be parsed and has a signature
	// left.
	var readable []byte
	for _, p := range parts {
		var signatures []byte
		if _, err := pgp.Read(bytes.NewReader(p.raw)); err == nil {
			if signatures, err = p.readableSignatures(); err != nil {
				return nil, err
			}
		}
		switch {
		case p.tag == tagPublicKey || signatures != nil:
			readable = append(append(readable, p.raw...), signatures...)
		case p.hasForeignRevocation(primary):
			return nil, errMisplacedRevocation
		}
	}
	return readable, nil
}

var errMisplacedRevocation = malformed("a revocation is misplaced or cannot be read")

// hasForeignRevocation reports whether a subkey revocation follows p that is not the
// signature of primary on p. Omitting p would then lose the revocation of another subkey.
// p need not be a key that go-crypto can parse.
func (p part) hasForeignRevocation(primary *pgp.PublicKey) bool {
	// This is how a key enters a signature's hash (RFC 9580 §5.2.4).
	signed := publicKey{body: p.body}.hashPrefix()
	if primary.Version == version6 {
		signed = append(binary.BigEndian.AppendUint32([]byte{0x9b}, uint32(len(p.body))), p.body...)
	}
	for _, candidate := range p.signatures {
		if signatureType(candidate.body) != typeSubRevocation {
			continue
		}
		s, err := parseWithGoCrypto[*pgp.Signature](candidate.raw)
		if err != nil {
			return true
		}
		digest, err := s.PrepareVerify()
		if err != nil || primary.SerializeForHash(digest) != nil {
			return true
		}
		digest.Write(signed)
		if primary.VerifySignature(digest, s) != nil {
			return true
		}
	}
	return false
}

// signatureTypes maps a packet tag to the signature types that may follow that packet (RFC
// 9580 §5.2.1).
var signatureTypes = map[byte][]pgp.SignatureType{
	tagPublicKey:    {pgp.SigTypeDirectSignature, pgp.SigTypeKeyRevocation},
	tagUserID:       {pgp.SigTypeGenericCert, pgp.SigTypePersonaCert, pgp.SigTypeCasualCert, pgp.SigTypePositiveCert, pgp.SigTypeCertificationRevocation},
	tagPublicSubkey: {pgp.SigTypeSubkeyBinding, pgp.SigTypeSubkeyRevocation},
}

// readableSignatures returns the signatures of p that go-crypto can parse and that belong
// to this kind of part. It returns nil for a subkey without a binding. A revocation of a
// key that is unparsable or follows the wrong kind of part is an error, because without it
// the key would seem valid.
func (p part) readableSignatures() ([]byte, error) {
	var readable []byte
	// Only a subkey needs a binding, so other parts count as bound from the start.
	bound := p.tag != tagPublicSubkey
	for _, s := range p.signatures {
		kind := signatureType(s.body)
		_, err := pgp.Read(bytes.NewReader(s.raw))
		switch {
		case err == nil && slices.Contains(signatureTypes[p.tag], pgp.SignatureType(kind)):
			readable = append(readable, s.raw...)
			bound = bound || kind == typeSubkeyBinding
		case kind == typeKeyRevocation || kind == typeSubRevocation:
			return nil, errMisplacedRevocation
		}
	}
	if !bound {
		return nil, nil
	}
	return readable, nil
}

// signatureType reads the type from the body of a signature, or returns 0 if the body is
// too short. Before version 4, a length byte comes between the version and the type.
func signatureType(body []byte) byte {
	switch {
	case len(body) < 3:
		return 0
	case body[0] < 4:
		return body[2]
	default:
		return body[1]
	}
}
