package openpgp

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// minPersonalRSABits is the length of the shortest RSA key whose signatures count.
const minPersonalRSABits = 2048

// PersonalKey is the certificate of a person, as gpg or sq made it: with any number of
// subkeys, and with any algorithm that go-crypto reads. It verifies what that person signs,
// such as Git tags.
type PersonalKey struct {
	minimal []byte
	signers []personalSigner
}

// personalSigner is a primary key or a subkey that is meant for signatures.
type personalSigner struct {
	key *pgp.PublicKey
	// expires is zero for never. The newest self-signatures decide, so a renewal also covers
	// the time before it.
	expires     time.Time
	revocations []*pgp.Signature // the revocations of this key and of the primary key
}

// ParsePersonalKey reads one binary certificate of at most [MaxKeyring] bytes, and verifies its
// self-signatures. An expired or revoked certificate is no error. Errors wrap [ErrMalformed].
func ParsePersonalKey(data []byte) (*PersonalKey, error) {
	if len(data) > MaxKeyring {
		return nil, malformed("%d bytes, at most %d allowed", len(data), MaxKeyring)
	}
	readable, err := readablePackets(data)
	if err != nil {
		return nil, err
	}
	e, err := gocrypto.ReadEntity(pgp.NewReader(bytes.NewReader(readable)))
	if err != nil {
		return nil, malformed("%w", err)
	}

	var minimal bytes.Buffer
	var errs []error
	keep := func(signatures ...*pgp.Signature) {
		for _, s := range signatures {
			errs = append(errs, s.Serialize(&minimal))
		}
	}
	errs = append(errs, e.PrimaryKey.Serialize(&minimal))
	keep(e.Revocations...)
	self := e.SelfSignature // only version 6 has it
	if self != nil {
		keep(self)
	}
	for _, name := range slices.Sorted(maps.Keys(e.Identities)) {
		id := e.Identities[name]
		if !isValidIdentity(id) {
			continue
		}
		errs = append(errs, id.UserId.Serialize(&minimal))
		keep(id.SelfSignature)
		// Before version 6, the newest self-signature on a user id gives the primary key's flags and expiry.
		isNewest := self == nil || id.SelfSignature.CreationTime.After(self.CreationTime)
		if e.SelfSignature == nil && isNewest {
			self = id.SelfSignature
		}
	}
	if self == nil {
		return nil, malformed("key %s has no valid user id", fingerprintOf(e.PrimaryKey))
	}

	var k PersonalKey
	expires := expiryOf(e.PrimaryKey, self)
	if self.FlagSign || !self.FlagsValid {
		k.signers = append(k.signers, personalSigner{e.PrimaryKey, expires, e.Revocations})
	}
	for _, sub := range e.Subkeys {
		// With this flag, go-crypto has also verified that the subkey agrees to the binding.
		if !sub.Sig.FlagSign {
			continue
		}
		errs = append(errs, sub.PublicKey.Serialize(&minimal))
		keep(sub.Sig)
		keep(sub.Revocations...)
		k.signers = append(k.signers, personalSigner{
			sub.PublicKey, earlierExpiry(expires, expiryOf(sub.PublicKey, sub.Sig)), slices.Concat(e.Revocations, sub.Revocations),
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

// earlierExpiry returns the earlier of two times, of which zero means never.
func earlierExpiry(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Binary returns the certificate with only what verifies signatures: the primary key, valid
// user ids and signing subkeys with their newest self-signatures, and revocations of keys.
func (k *PersonalKey) Binary() []byte { return bytes.Clone(k.minimal) }

// End returns the time from which no key of the certificate can sign, because the last one has
// expired or was retired. It is zero for never. It is an error if no signature can ever be
// valid: all signing keys are weak or revoked, or there is none.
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

// signingEnd is [PersonalKey.End] for one key.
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

// endByRevocation returns when a key was superseded or retired, or zero. Any other revocation
// invalidates all signatures: whoever has stolen a key can give a signature an earlier date.
func endByRevocation(revocations []*pgp.Signature) (end time.Time, all bool) {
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

// Includes reports whether k accepts every signature that an earlier version of the certificate
// accepts. That holds after a renewal, but not after a key was revoked or left out.
func (k *PersonalKey) Includes(earlier *PersonalKey) bool {
	for _, was := range earlier.signers {
		before, err := was.signingEnd()
		if err != nil {
			continue
		}
		kept := slices.ContainsFunc(k.signers, func(s personalSigner) bool {
			end, err := s.signingEnd()
			if err != nil {
				return false
			}
			lastsAsLong := earlierExpiry(before, end).Equal(before)
			return fingerprintOf(s.key) == fingerprintOf(was.key) && lastsAsLong
		})
		if !kept {
			return false
		}
	}
	return true
}
