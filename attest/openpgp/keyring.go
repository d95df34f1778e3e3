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

// ErrNotVouched is wrapped by errors about a signature that no permitted key made.
var ErrNotVouched = errors.New("no permitted key has signed this")

// Keyring holds other parties' certificates, such as the certificates of a distribution's archive. They may
// use any algorithm that go-crypto reads. Use [Verify] for the signatures that reprosign itself makes.
//
// A signature counts if its key was valid at the time that it states: the policy says which keys
// may sign, not the clock. As for gpg, the newest self-signatures give the expiry and the use of
// a key, also for earlier signatures. A revocation invalidates earlier signatures too, unless its
// reason is [Superseded] or [Retired].
type Keyring struct {
	permitted []keyringKey
	// rejected says, by key id, why each other key of the file does not count.
	rejected map[uint64]error
	minimal  []byte
}

// ReadKeyring reads certificates, binary or armored, and keeps each certificate in which a key has
// one of the fingerprints. It fails if no key matches. The fingerprint of a primary key permits all
// signing keys of its certificate. The fingerprint of a subkey permits only that subkey.
//
// A broken certificate or subkey does not affect the others. The error about a signature by
// its key gives the cause.
func ReadKeyring(data []byte, fingerprints []string) (Keyring, error) {
	all, err := readKeyring(data)
	if err != nil {
		return Keyring{}, err
	}
	k := Keyring{rejected: map[uint64]error{}}
	var broken []error
	for _, w := range all {
		broken = append(broken, k.add(w, fingerprints))
	}
	if k.minimal != nil {
		return k, nil
	}
	const most = 8
	list := strings.Join(fingerprints[:min(most, len(fingerprints))], ", ")
	if len(fingerprints) > most {
		list += fmt.Sprintf(" and %d more", len(fingerprints)-most)
	}
	why := errors.Join(broken...)
	if why == nil {
		why = errors.New("it contains none of " + list)
	}
	return Keyring{}, fmt.Errorf("reading keyring: %w: %w", ErrNotVouched, why)
}

// add takes the permitted keys of a certificate. It returns why one of the fingerprints that
// the certificate has is left out.
func (k *Keyring) add(w certPackets, fingerprints []string) error {
	primary, primaryErr := parseKeyPart(w.primary)
	primaryName, _ := identifyKey(w.primary)
	permitsAll := slices.Contains(fingerprints, primaryName)
	var broken []error
	var subkeys []part // only the permitted ones cost time
	for _, p := range append([]part{w.primary}, w.subkeys...) {
		name, id := identifyKey(p)
		named := slices.Contains(fingerprints, name)
		_, err := parseKeyPart(p)
		if err == nil {
			err = primaryErr
		}
		if err != nil {
			k.rejected[id] = fmt.Errorf("key %s cannot be read: %w", name, err)
			if named {
				broken = append(broken, k.rejected[id])
			}
			continue
		}
		k.rejected[id] = fmt.Errorf("key %s is not among the permitted keys", name)
		if p.tag == tagPublicSubkey && (permitsAll || named) {
			subkeys = append(subkeys, p)
		}
	}
	if primaryErr != nil || !permitsAll && subkeys == nil {
		return errors.Join(broken...)
	}
	keys := w.evaluateKeys(primary, subkeys)
	head := keys[0].packets
	if !permitsAll {
		keys = keys[1:]
	}
	k.permitted = append(k.permitted, keys...)
	var packets []byte
	for _, key := range keys {
		name := fingerprintOf(key.key)
		switch named := slices.Contains(fingerprints, name); {
		case !named && key.refused != nil: // such as a subkey for encryption
		case head == nil || key.packets == nil:
			broken = append(broken, fmt.Errorf("key %s %w", name, key.refused))
		case key.key == primary:
			packets = head
		case packets == nil:
			packets = slices.Concat(head, key.packets)
		default:
			packets = append(packets, key.packets...)
		}
	}
	k.minimal = append(k.minimal, packets...)
	return errors.Join(broken...)
}

// identifyKey returns the fingerprint and the id of a key. One that cannot be read is taken for version 4.
func identifyKey(p part) (name string, id uint64) {
	if key, err := parseKeyPart(p); err == nil {
		return fingerprintOf(key), key.KeyId
	}
	f := fingerprintOfBody(p.body)
	return f.String(), binary.BigEndian.Uint64(f.keyID())
}

// Fingerprints returns the fingerprints of the primary keys of certificates, binary or armored,
// as a policy names them. It verifies nothing, and fails if it can read none of the keys.
func Fingerprints(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(all, func(w certPackets) bool { _, err = parseKeyPart(w.primary); return err == nil }) && err != nil {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%w", err))
	}
	fingerprints := make([]string, len(all))
	for i, w := range all {
		fingerprints[i], _ = identifyKey(w.primary)
	}
	return fingerprints, nil
}

func fingerprintOf(key *pgp.PublicKey) string { return fmt.Sprintf("%X", key.Fingerprint) }

// Write writes the certificates in binary form, with only what verifies signatures of the
// permitted keys. The same keyring always gives the same bytes.
func (k Keyring) Write(w io.Writer) error {
	if _, err := w.Write(k.minimal); err != nil {
		return fmt.Errorf("writing keyring: %w", err)
	}
	return nil
}

// VerifyMessage verifies a cleartext signed message, such as apt's InRelease, and returns
// its text. One of its signatures must be by a key of the keyring that was valid when it
// signed. Blanks at the ends of lines are removed, since anybody could have added them.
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

// splitMessage reads a cleartext signed message of any program. Nothing may stand before or
// behind it.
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

// VerifyFile verifies binary signatures over a file, of which one must be by a key of the
// keyring that was valid when it signed. open is called for each signature by such a key.
func (k Keyring) VerifyFile(signatures []byte, open func() (io.Reader, error)) error {
	if err := k.verify(signatures, pgp.SigTypeBinary, open); err != nil {
		return fmt.Errorf("verifying OpenPGP signature: %w", err)
	}
	return nil
}

// CheckSigner is [Keyring.VerifyFile] without the file. It proves nothing, since a signature can
// name any key. It tells early which signatures cannot count, and why.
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

// anySignature returns nil if valid accepts one of the signatures whose key was permitted and
// valid. Otherwise the error says what is wrong with each.
func (k Keyring) anySignature(signatures []byte, kind pgp.SignatureType, valid func(*pgp.Signature, *pgp.PublicKey) (bool, error)) error {
	var reasons []string
	packets := pgp.NewReader(bytes.NewReader(signatures))
	for {
		p, err := packets.Next()
		if errors.Is(err, io.EOF) {
			const most = 8 // Debian's archives have three signatures
			return fmt.Errorf("%w: %s", ErrNotVouched, cmp.Or(strings.Join(reasons[:min(most, len(reasons))], "; "), "there is no signature of a supported kind"))
		}
		if err != nil {
			return malformed("%w", err)
		}
		s, ok := p.(*pgp.Signature)
		if !ok || s.SigType != kind || s.IssuerKeyId == nil {
			continue
		}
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
			if why == nil {
				if ok, err := valid(s, key.key); ok || err != nil {
					return err
				}
				why = errors.New("has not signed these bytes: the signature is invalid")
			}
			why = fmt.Errorf("key %s %w", fingerprintOf(key.key), why)
		}
		reasons = append(reasons, why.Error())
	}
}
