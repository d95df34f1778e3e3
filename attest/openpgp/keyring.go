package openpgp

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// MaxKeyring is the size limit of a keyring in bytes. The keyring of Arch Linux takes 1.7 MB, or
// 0.3 MB when [Keyring.Write] writes it.
const MaxKeyring = 4 << 20

// ErrNotVouched reports that no permitted key has signed some data, or that a keyring has
// no usable permitted key. The fingerprints given to [ReadKeyring] determine the permitted
// keys.
var ErrNotVouched = errors.New("no permitted key has signed this")

// Keyring holds other parties' certificates, such as the certificates of a distribution's
// archive. They may use any algorithm that go-crypto reads. Use [Verify] for the signatures
// that reprosign itself makes.
//
// A signature is accepted only if its key was valid at the signature's own creation time.
// The current time is not considered, because the policy determines which keys may sign. As
// in gpg, the newest self-signatures determine a key's expiry and usage, even for earlier
// signatures. A revocation also invalidates earlier signatures, unless its reason is
// [Superseded] or [Retired].
type Keyring struct {
	permitted []keyringKey
	// rejected holds an error for each key of the file, by key id, even for the permitted
	// keys. The error is reported only if a signature names a key that is not in
	// permitted.
	rejected map[uint64]error
	// minimal is the reduced keyring that Write writes.
	minimal []byte
}

// ReadKeyring reads certificates, binary or armored, and permits the keys that fingerprints
// selects. The fingerprint of a primary key permits all signing keys of its certificate.
// The fingerprint of a subkey permits only that subkey. The error wraps [ErrNotVouched] if
// no key matches, or if all matching keys are broken.
//
// A key that cannot be parsed or has no valid self-signature does not affect other
// certificates, and such a subkey does not affect other keys. Its defect is reported when a
// signature by that key is verified.
func ReadKeyring(data []byte, fingerprints []string) (Keyring, error) {
	all, err := readKeyring(data)
	if err != nil {
		return Keyring{}, err
	}
	k := Keyring{rejected: map[uint64]error{}}
	var broken []error
	for _, cert := range all {
		broken = append(broken, k.add(cert, fingerprints))
	}
	// Broken keys are an error only if the reduced keyring has no key at all.
	if k.minimal != nil {
		return k, nil
	}
	const maxListed = 8
	list := strings.Join(fingerprints[:min(maxListed, len(fingerprints))], ", ")
	if len(fingerprints) > maxListed {
		list += fmt.Sprintf(" and %d more", len(fingerprints)-maxListed)
	}
	why := errors.Join(broken...)
	if why == nil {
		why = errors.New("it contains none of " + list)
	}
	return Keyring{}, fmt.Errorf("reading keyring: %w: %w", ErrNotVouched, why)
}

// add adds the keys of cert that fingerprints permits to k.permitted, and their packets to
// the reduced keyring k.minimal. It returns an error if a key whose own fingerprint is
// listed is too broken to be written to the reduced keyring.
func (k *Keyring) add(cert certPackets, fingerprints []string) error {
	primary, primaryErr := parseKeyPart(cert.primary)
	primaryFingerprint, _ := identifyKey(cert.primary)
	permitsAll := slices.Contains(fingerprints, primaryFingerprint)
	var broken []error
	var subkeys []part // the permitted subkeys; the others are not evaluated, to save time

	// Give every key its entry in k.rejected, and select the permitted subkeys. If the
	// primary key is unreadable, so are its subkeys.
	for _, p := range append([]part{cert.primary}, cert.subkeys...) {
		fingerprint, id := identifyKey(p)
		named := slices.Contains(fingerprints, fingerprint)
		_, err := parseKeyPart(p)
		if err == nil {
			err = primaryErr
		}
		if err != nil {
			k.rejected[id] = fmt.Errorf("key %s cannot be read: %w", fingerprint, err)
			if named {
				broken = append(broken, k.rejected[id])
			}
			continue
		}
		k.rejected[id] = fmt.Errorf("key %s is not among the permitted keys", fingerprint)
		if p.tag == tagPublicSubkey && (permitsAll || named) {
			subkeys = append(subkeys, p)
		}
	}
	// Stop if the primary key is unreadable, or if no key of this certificate is permitted.
	if primaryErr != nil || !permitsAll && subkeys == nil {
		return errors.Join(broken...)
	}

	// Evaluate the permitted keys. keys[0] is the primary key.
	keys := cert.evaluateKeys(primary, subkeys)
	// The reduced keyring needs the primary key's packets even if only a subkey is
	// permitted.
	primaryPackets := keys[0].packets
	if !permitsAll {
		keys = keys[1:]
	}
	k.permitted = append(k.permitted, keys...)

	// Assemble the reduced certificate: the primary key, followed by each usable subkey.
	var reduced []byte
	for _, key := range keys {
		fingerprint := fingerprintOf(key.key)
		switch named := slices.Contains(fingerprints, fingerprint); {
		case !named && key.refused != nil: // skip an unusable key that is not named itself, such as a subkey for encryption
		case primaryPackets == nil || key.packets == nil: // too broken to be written; see keyringKey.packets
			broken = append(broken, fmt.Errorf("key %s %w", fingerprint, key.refused))
		case key.key == primary:
			reduced = primaryPackets
		case reduced == nil: // the first subkey, if the primary key itself is not permitted
			reduced = slices.Concat(primaryPackets, key.packets)
		default:
			reduced = append(reduced, key.packets...)
		}
	}
	k.minimal = append(k.minimal, reduced...)
	return errors.Join(broken...)
}

// identifyKey returns the fingerprint and the key id of the key in p. If the key cannot be
// parsed, it computes them as for version 4.
func identifyKey(p part) (fingerprint string, id uint64) {
	if key, err := parseKeyPart(p); err == nil {
		return fingerprintOf(key), key.KeyId
	}
	f := fingerprintOfBody(p.body)
	return f.String(), binary.BigEndian.Uint64(f.keyID())
}

// Fingerprints returns the fingerprints of the primary keys in data, binary or armored, in
// the form that a policy uses. It verifies nothing. If data has primary keys, at least one
// must be parsable.
func Fingerprints(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	// Fail if no primary key can be parsed. The search leaves the last parse error in err,
	// which is nil if there are no keys.
	if !slices.ContainsFunc(all, func(cert certPackets) bool { _, err = parseKeyPart(cert.primary); return err == nil }) && err != nil {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%w", err))
	}
	fingerprints := make([]string, len(all))
	for i, cert := range all {
		fingerprints[i], _ = identifyKey(cert.primary)
	}
	return fingerprints, nil
}

func fingerprintOf(key *pgp.PublicKey) string { return fmt.Sprintf("%X", key.Fingerprint) }

// Write writes the certificates in binary form, reduced to the packets that are needed to
// verify signatures of the permitted keys. The same keyring always gives the same bytes.
func (k Keyring) Write(w io.Writer) error {
	if _, err := w.Write(k.minimal); err != nil {
		return fmt.Errorf("writing keyring: %w", err)
	}
	return nil
}

// VerifyMessage verifies a cleartext signed message, such as apt's InRelease, and returns
// its text. At least one signature must be by a permitted key that was valid when it
// signed. Trailing white space is removed from each line, because the signature does not
// cover it.
func (k Keyring) VerifyMessage(message []byte) (text []byte, err error) {
	if limit := 3*MaxText + MaxKeyring; len(message) > limit {
		return nil, fmt.Errorf("verifying cleartext signed message: %w", malformed("%d bytes, at most %d allowed", len(message), limit))
	}
	text, signatures, err := splitMessage(message)
	if err != nil {
		return nil, fmt.Errorf("verifying cleartext signed message: %w", err)
	}
	canonical, err := canonicalText(text)
	if err != nil {
		return nil, fmt.Errorf("verifying cleartext signed message: %w", err)
	}
	if err := k.verify(signatures, pgp.SigTypeText, func() (io.Reader, error) { return bytes.NewReader(canonical), nil }); err != nil {
		return nil, fmt.Errorf("verifying cleartext signed message: %w", err)
	}
	return trimLines(text), nil
}

// splitMessage splits a cleartext signed message, which another program may have written,
// into its text and its binary signatures. It rejects text before or after the message.
func splitMessage(message []byte) (text, signatures []byte, err error) {
	head, rest, _ := bytes.Cut(message, []byte("\n\n"))
	first, hashes, _ := bytes.Cut(head, []byte("\n"))
	end := bytes.Index(rest, cleartextTail)
	if string(first) != armorLine("BEGIN", "PGP SIGNED MESSAGE") || end < 0 {
		return nil, nil, malformed("no text between the frames of a cleartext signed message")
	}
	for line := range bytes.SplitSeq(hashes, []byte("\n")) {
		if len(line) > 0 && !bytes.HasPrefix(line, []byte("Hash: ")) {
			return nil, nil, malformed("header %q, only Hash is allowed", line[:min(len(line), 80)])
		}
	}
	end++ // the line feed belongs to the text
	for line := range bytes.Lines(rest[:end]) {
		text = append(text, bytes.TrimPrefix(line, []byte("- "))...)
	}
	signatures, err = decodeArmor(blockSignature, rest[end:], MaxKeyring)
	if err != nil {
		return nil, nil, err
	}
	return text, signatures, nil
}

// VerifyFile verifies binary signatures over a file. At least one must be by a permitted
// key that was valid when it signed. open must return the file's content, and is called
// once for each such signature that is tried.
func (k Keyring) VerifyFile(signatures []byte, open func() (io.Reader, error)) error {
	if err := k.verify(signatures, pgp.SigTypeBinary, open); err != nil {
		return fmt.Errorf("verifying OpenPGP signature: %w", err)
	}
	return nil
}

// CheckSigner is like [Keyring.VerifyFile], but only checks the keys that the signatures
// name. Success proves nothing, because a signature can name any key. Use it to find out
// early why signatures cannot be accepted.
func (k Keyring) CheckSigner(signatures []byte) error {
	if err := k.anySignature(signatures, pgp.SigTypeBinary, func(*pgp.Signature, *pgp.PublicKey) (bool, error) { return true, nil }); err != nil {
		return fmt.Errorf("checking OpenPGP signature: %w", err)
	}
	return nil
}

func (k Keyring) verify(signatures []byte, kind pgp.SignatureType, open func() (io.Reader, error)) error {
	return k.anySignature(signatures, kind, func(s *pgp.Signature, key *pgp.PublicKey) (bool, error) {
		digest, err := s.PrepareVerify()
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrNotVouched, err)
		}
		input := digest
		if kind == pgp.SigTypeText {
			input = gocrypto.NewCanonicalTextHash(digest)
		}
		signed, err := open()
		if err != nil {
			return false, err
		}
		if _, err := io.Copy(input, signed); err != nil {
			return false, err
		}
		return key.VerifySignature(digest, s) == nil, nil
	})
}

// anySignature calls accept for each of signatures that has the type kind, a strong hash
// function and no critical notation, and names a permitted key which was valid at its time.
// It returns nil as soon as accept returns true, and stops at an error of accept or of the
// parser. If no signature is accepted, the error wraps [ErrNotVouched] and gives the reasons.
func (k Keyring) anySignature(signatures []byte, kind pgp.SignatureType, accept func(*pgp.Signature, *pgp.PublicKey) (bool, error)) error {
	var reasons []string
	packets := pgp.NewReader(bytes.NewReader(signatures))
	for {
		p, err := packets.Next()
		if errors.Is(err, io.EOF) {
			const maxReasons = 8 // Debian's archives have three signatures
			return fmt.Errorf("%w: %s", ErrNotVouched, cmp.Or(strings.Join(reasons[:min(maxReasons, len(reasons))], "; "), "there is no signature of a supported kind"))
		}
		if err != nil {
			return malformed("%w", err)
		}
		s, ok := p.(*pgp.Signature)
		if !ok || s.SigType != kind || s.IssuerKeyId == nil {
			continue
		}
		// Start with the reason for a key that is not permitted. If a permitted key has
		// this id, the loop either accepts the signature or replaces the reason.
		why := k.rejected[*s.IssuerKeyId]
		if why == nil {
			why = fmt.Errorf("key %s is not in the keyring", (&PersonalSignature{s}).Issuer())
		}
		for _, key := range k.permitted {
			if key.key.KeyId != *s.IssuerKeyId {
				continue
			}
			why = key.checkAt(s.CreationTime)
			if why == nil && hasCriticalNotation(s) {
				why = errors.New("signed with a critical notation")
			}
			if why == nil && !slices.Contains(strongHashes, s.Hash) {
				why = fmt.Errorf("signed with %s, which is too weak", s.Hash)
			}
			if why == nil {
				if ok, err := accept(s, key.key); ok || err != nil {
					return err
				}
				why = errors.New("has not signed these bytes: the signature is invalid")
			}
			why = fmt.Errorf("key %s %w", fingerprintOf(key.key), why)
		}
		reasons = append(reasons, why.Error())
	}
}

// readKeyring splits a keyring into certificates, and verifies nothing. Like gpg, it merges
// copies of a certificate, so that an old copy cannot hide a renewal or a revocation.
func readKeyring(data []byte) ([]certPackets, error) {
	if len(data) > MaxKeyring {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%d bytes, at most %d allowed", len(data), MaxKeyring))
	}
	packets, err := keyringPackets(data)
	if err != nil {
		return nil, fmt.Errorf("reading keyring: %w", err)
	}
	// partID identifies a user id or subkey within all[certificate], or a primary key.
	// indexByID maps it to the part's index in its list.
	type partID struct {
		certificate int
		tag         byte
		body        string
	}
	var all []certPackets
	indexByID := map[partID]int{}
	var certIndex int // index in all of the certificate that is being read
	var current *part // receives the next signatures; nil inside an ignored part, such as a picture
	// findOrAdd returns the part in list that begins with p, and appends it if there is
	// none.
	findOrAdd := func(list *[]part, p packet) *part {
		id := partID{certIndex, p.tag, string(p.body)}
		if _, ok := indexByID[id]; !ok {
			indexByID[id], *list = len(*list), append(*list, part{packet: p})
		}
		return &(*list)[indexByID[id]]
	}
	for _, p := range packets {
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, fmt.Errorf("reading keyring: %w", errSecretKey)
		case p.tag == tagPublicKey:
			id := partID{tag: tagPublicKey, body: string(p.body)}
			if _, ok := indexByID[id]; !ok {
				indexByID[id], all = len(all), append(all, certPackets{primary: part{packet: p}})
			}
			certIndex = indexByID[id]
			current = &all[certIndex].primary
		// Ignore the packets before the first primary key.
		case all == nil:
		case p.tag == tagUserID:
			current = findOrAdd(&all[certIndex].userIDs, p)
		case p.tag == tagPublicSubkey:
			current = findOrAdd(&all[certIndex].subkeys, p)
		case p.tag == tagUserAttribute:
			current = nil
		case p.tag == tagSignature:
			owner := current
			// Old key servers reordered signatures. So that no revocation is lost, the
			// primary key gets every revocation of a primary key, and each revocation of a
			// subkey that follows a user id or an ignored part.
			if kind := signatureType(p.body); kind == typeKeyRevocation || kind == typeSubRevocation && (owner == nil || owner.tag == tagUserID) {
				owner = &all[certIndex].primary
			}
			if owner != nil {
				owner.signatures = append(owner.signatures, p)
			}
		}
	}
	return all, nil
}

// keyringPackets returns the packets of a keyring, which may be a concatenation of binary
// and armored files in any order. It skips text around the armored blocks, and tolerates a
// missing END line at the end of data.
func keyringPackets(data []byte) ([]packet, error) {
	sections, err := readSections(data)
	if err != nil && !errors.Is(err, errNoEndLine) {
		return nil, err
	}
	if len(sections) == 1 && sections[0].packets == nil && len(sections[0].text) > 0 {
		return nil, malformed("it is neither binary nor armored")
	}
	return slices.Concat(groupCertificates(sections)...), nil
}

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

// UserIDs returns the self-signed user ids of the certificates in data, binary or armored,
// sorted within each certificate. It includes revoked user ids, and skips a certificate
// whose primary key cannot be parsed. The holders chose this text, so it may contain any
// byte.
func UserIDs(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, cert := range all {
		primary, err := parseKeyPart(cert.primary)
		if err != nil {
			continue
		}
		first := len(ids)
		for _, id := range cert.userIDs {
			if _, err := newestOnUserID(id, primary); err == nil {
				ids = append(ids, string(id.body))
			}
		}
		slices.Sort(ids[first:])
	}
	return ids, nil
}
