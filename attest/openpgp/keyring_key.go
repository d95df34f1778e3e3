package openpgp

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// keyringKey is a primary key or a subkey of a [Keyring], with the validity that its
// certificate gives it. As in gpg, the newest self-signature applies to the key's whole
// life, so a renewal also covers the time before the renewal.
type keyringKey struct {
	key *pgp.PublicKey
	// expires is zero if the key never expires.
	expires time.Time
	// revocations holds the revocations of this key and of the primary key.
	revocations []*pgp.Signature
	// refused is the reason why no signature by this key is accepted, or nil. Its text
	// continues a sentence that begins with "key 0123…".
	refused error
	// packets holds the key's packet and the signatures from which the other fields were
	// derived, for [Keyring.Write]. It is nil if the key has an unverifiable revocation, or
	// no valid self-signature or binding. Writing such a key without the defect could make
	// it look valid.
	packets []byte
}

// keyringSignature is a parsed signature from a certificate, with its original bytes for
// writing it back.
type keyringSignature struct {
	*pgp.Signature

	raw []byte
}

var errNotForSigning = errors.New("is not meant for signatures")

func parseKeyPart(p part) (*pgp.PublicKey, error) {
	parsed, err := pgp.Read(bytes.NewReader(p.raw))
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*pgp.PublicKey)
	if !ok {
		return nil, errors.New("not a public key")
	}
	return key, nil
}

// refusedKey returns a key whose signatures are all refused for the given reason, and that
// has no packets to write.
func refusedKey(key *pgp.PublicKey, format string, args ...any) keyringKey {
	return keyringKey{key: key, refused: fmt.Errorf(format, args...)}
}

// newestValid returns the newest signature on p that has one of types, names primary as its
// issuer and passes verify. Like gpg, it skips invalid signatures, because anybody can add
// them. If none is valid, it returns the last error of parsing or of verify, if there was
// one, and otherwise a generic error.
func newestValid(p part, primary *pgp.PublicKey, verify func(*pgp.Signature) error, types ...pgp.SignatureType) (keyringSignature, error) {
	var newest keyringSignature
	why := errors.New("there is none")
	for _, candidate := range p.signatures {
		if !slices.Contains(types, pgp.SignatureType(signatureType(candidate.body))) {
			continue
		}
		s, err := parseWithGoCrypto[*pgp.Signature](candidate.raw)
		// Skip a signature that names another issuer, or that is older than the newest
		// valid signature so far. Of two with the same time, the later packet wins.
		if err == nil && (!s.CheckKeyIdOrFingerprint(primary) || newest.Signature != nil && s.CreationTime.Before(newest.CreationTime)) {
			continue
		}
		if err == nil {
			err = verify(s)
		}
		if err != nil {
			why = err
			continue
		}
		newest = keyringSignature{s, candidate.raw}
	}
	if newest.Signature == nil {
		return newest, why
	}
	return newest, nil
}

// newestOnUserID returns the newest valid self-signature on a user id, which may be a
// certification or a revocation.
func newestOnUserID(id part, primary *pgp.PublicKey) (keyringSignature, error) {
	verify := func(s *pgp.Signature) error { return primary.VerifyUserIdSignature(string(id.body), primary, s) }
	return newestValid(id, primary, verify, signatureTypes[tagUserID]...)
}

// addRevocations verifies the revocations of type kind among signatures, and adds them to
// k.revocations and k.packets. A revocation that it cannot verify is an error, because it
// may be genuine: a certificate can designate another key as its revoker.
func (k *keyringKey) addRevocations(signatures []packet, kind byte, verify func(*pgp.Signature) error) error {
	for _, candidate := range signatures {
		if signatureType(candidate.body) != kind {
			continue
		}
		s, err := parseWithGoCrypto[*pgp.Signature](candidate.raw)
		if err == nil {
			err = verify(s)
		}
		if err != nil {
			return fmt.Errorf("has a revocation that cannot be verified: %w", err)
		}
		k.revocations, k.packets = append(k.revocations, s), append(k.packets, candidate.raw...)
	}
	return nil
}

// selfSignatures returns the self-signatures that describe the primary key, newest first,
// and their packets. These are the newest certification of each user id that is not
// revoked, or the direct key signature for a version 6 key.
func (cert certPackets) selfSignatures(primary *pgp.PublicKey) (all []*pgp.Signature, packets []byte, err error) {
	if primary.Version == version6 {
		s, err := newestValid(cert.primary, primary, primary.VerifyDirectKeySignature, pgp.SigTypeDirectSignature)
		return []*pgp.Signature{s.Signature}, s.raw, err
	}
	why := errors.New("there is no user id")
	for _, id := range cert.userIDs {
		s, err := newestOnUserID(id, primary)
		switch {
		case err != nil:
			why = err
		case s.SigType == pgp.SigTypeCertificationRevocation:
			why = errors.New("its user id is revoked")
		default:
			all, packets = append(all, s.Signature), append(append(packets, id.raw...), s.raw...)
		}
	}
	if all == nil {
		return nil, nil, why
	}
	slices.SortStableFunc(all, func(a, b *pgp.Signature) int { return b.CreationTime.Compare(a.CreationTime) })
	return all, packets, nil
}

// evaluatePrimary evaluates the revocations and self-signatures of the primary key, and
// reports whether its flags allow signing. A key without flags may sign.
func (cert certPackets) evaluatePrimary(key *pgp.PublicKey) (k keyringKey, signs bool) {
	k = keyringKey{key: key, packets: bytes.Clone(cert.primary.raw)}
	if err := k.addRevocations(cert.primary.signatures, typeKeyRevocation, key.VerifyRevocationSignature); err != nil {
		return refusedKey(key, "%w", err), false
	}
	all, packets, err := cert.selfSignatures(key)
	if err != nil {
		return refusedKey(key, "has no valid self-signature: %w", err), false
	}
	k.packets = append(k.packets, packets...)
	// gpg takes each property from the newest self-signature that states it. If none does,
	// newestStating returns the newest of all.
	newestStating := func(states func(*pgp.Signature) bool) *pgp.Signature {
		return all[max(0, slices.IndexFunc(all, states))]
	}
	k.expires = expiryOf(key, newestStating(func(s *pgp.Signature) bool { return s.KeyLifetimeSecs != nil && *s.KeyLifetimeSecs != 0 }))
	if slices.ContainsFunc(all, hasCriticalNotation) {
		k.refused = errors.New("has a self-signature with a critical notation")
	}
	usage := newestStating(func(s *pgp.Signature) bool { return s.FlagsValid })
	return k, usage.FlagSign || !usage.FlagsValid
}

// evaluateSubkey evaluates the subkey key, whose packets are in p: its binding, which is
// the signature of primary on it, and its revocations. For a signing subkey it also finds a
// revocation that is misplaced after another key, as gpg does.
func (cert certPackets) evaluateSubkey(primary keyringKey, p part, key *pgp.PublicKey) keyringKey {
	sub := keyringKey{key: key, packets: bytes.Clone(p.raw)}
	// Despite its name, this method also verifies a binding. It checks only the primary
	// key's signature, not the back-signature by which the subkey consents to the binding.
	byPrimary := func(s *pgp.Signature) error { return primary.key.VerifySubkeyRevocationSignature(s, key) }
	if err := sub.addRevocations(p.signatures, typeSubRevocation, byPrimary); err != nil {
		return refusedKey(key, "%w", err)
	}
	binding, err := newestValid(p, primary.key, byPrimary, pgp.SigTypeSubkeyBinding)
	if err == nil {
		err = primary.key.VerifyKeySignature(key, binding.Signature) // also verifies a signing subkey's back-signature
	}
	if err != nil {
		return refusedKey(key, "has no valid binding to its primary key: %w", err)
	}
	sub.packets = append(sub.packets, binding.raw...)
	sub.revocations = append(sub.revocations, primary.revocations...)
	sub.expires = earlierExpiry(primary.expires, expiryOf(key, binding.Signature))
	if !binding.FlagSign {
		sub.refused = errNotForSigning
		return sub
	}
	// binding.EmbeddedSignature is the back-signature, which can expire too.
	sub.expires = earlierExpiry(sub.expires, signatureEnd(binding.EmbeddedSignature))
	if hasCriticalNotation(binding.Signature) || hasCriticalNotation(binding.EmbeddedSignature) {
		sub.refused = errors.New("has a binding with a critical notation")
	}
	// Look for revocations of this subkey that are misplaced after another key.
	for _, other := range append([]part{cert.primary}, cert.subkeys...) {
		if bytes.Equal(other.raw, p.raw) {
			continue
		}
		for _, s := range other.signatures {
			_ = sub.addRevocations([]packet{s}, typeSubRevocation, byPrimary) // an error means that s does not revoke this subkey
		}
	}
	return sub
}

// evaluateKeys evaluates the primary key and the given subkeys, and returns them with the
// primary key first. It omits subkeys that cannot be parsed. A broken subkey affects no
// other key.
func (cert certPackets) evaluateKeys(primary *pgp.PublicKey, subkeys []part) []keyringKey {
	evaluatedPrimary, signs := cert.evaluatePrimary(primary)
	all := []keyringKey{evaluatedPrimary}
	if !signs && evaluatedPrimary.refused == nil {
		all[0].refused = errNotForSigning
	}
	for _, p := range subkeys {
		key, err := parseKeyPart(p)
		if err != nil {
			continue // [Keyring.add] has recorded the error
		}
		sub := cert.evaluateSubkey(evaluatedPrimary, p, key)
		if evaluatedPrimary.refused != nil {
			sub.refused = fmt.Errorf("is a subkey of %s, which %w", fingerprintOf(primary), evaluatedPrimary.refused)
		}
		all = append(all, sub)
	}
	return all
}

// checkAt returns an error unless k was valid for a signature created at the time made.
func (k keyringKey) checkAt(made time.Time) error {
	if k.refused != nil {
		return k.refused
	}
	// A key that was superseded or retired keeps its earlier signatures. Any other
	// revocation invalidates all of them.
	retiredAt, revoked := endByRevocation(k.revocations)
	at := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	switch {
	case revoked:
		return errors.New("is revoked")
	case made.Before(k.key.CreationTime):
		return fmt.Errorf("was made at %s, after the signature of %s", at(k.key.CreationTime), at(made))
	case !retiredAt.IsZero() && !made.Before(retiredAt):
		return fmt.Errorf("was revoked at %s, before the signature of %s", at(retiredAt), at(made))
	case !k.expires.IsZero() && !made.Before(k.expires):
		return fmt.Errorf("expired at %s, before the signature of %s; if it was renewed, use a newer keyring", at(k.expires), at(made))
	}
	return nil
}
