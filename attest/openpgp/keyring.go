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
