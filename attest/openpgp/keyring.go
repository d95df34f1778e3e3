package openpgp

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// MaxKeyring is the size limit of a keyring in bytes. That of Arch Linux, without the
// signatures of other people, has 200 KB.
const MaxKeyring = 4 << 20

// ErrNotVouched is wrapped by errors about a signature that no permitted key made.
var ErrNotVouched = errors.New("no permitted key has signed this")

// Keyring holds certificates of others, in any form that go-crypto reads, such as those of
// a distribution's archive. What reprosign itself signs is verified with [Verify].
type Keyring struct{ permitted permittedKeys }

// permittedKeys holds whole certificates, but lets go-crypto verify only with the keys that
// the fingerprints permit.
type permittedKeys struct {
	gocrypto.EntityList

	fingerprints []string
}

func (p permittedKeys) names(key *pgp.PublicKey) bool {
	return slices.Contains(p.fingerprints, fingerprintOf(key))
}

// KeysByIdUsage implements [gocrypto.KeyRing].
func (p permittedKeys) KeysByIdUsage(id uint64, usage byte) []gocrypto.Key { //nolint:staticcheck // go-crypto chose the name
	return slices.DeleteFunc(p.EntityList.KeysByIdUsage(id, usage), func(k gocrypto.Key) bool {
		return !p.names(k.Entity.PrimaryKey) && !p.names(k.PublicKey)
	})
}

// ReadKeyring reads certificates, binary or armored, and keeps those in which a key has one of
// the fingerprints. It fails if none has. The fingerprint of a primary key permits all signing
// keys of its certificate, that of a subkey only this subkey.
func ReadKeyring(data []byte, fingerprints []string) (Keyring, error) {
	all, err := readKeyring(data)
	if err != nil {
		return Keyring{}, err
	}
	p := permittedKeys{fingerprints: fingerprints}
	for _, e := range all {
		if p.names(e.PrimaryKey) || slices.ContainsFunc(e.Subkeys, func(s gocrypto.Subkey) bool { return p.names(s.PublicKey) }) {
			p.EntityList = append(p.EntityList, e)
		}
	}
	if len(p.EntityList) == 0 {
		return Keyring{}, fmt.Errorf("reading keyring: %w: it contains none of %s", ErrNotVouched, strings.Join(fingerprints, ", "))
	}
	return Keyring{p}, nil
}

// Fingerprints returns the fingerprints of the primary keys of certificates, binary or armored,
// as a policy names them.
func Fingerprints(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	fingerprints := make([]string, len(all))
	for i, e := range all {
		fingerprints[i] = fingerprintOf(e.PrimaryKey)
	}
	return fingerprints, nil
}

func readKeyring(data []byte) (gocrypto.EntityList, error) {
	if len(data) > MaxKeyring {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%d bytes, at most %d allowed", len(data), MaxKeyring))
	}
	read := gocrypto.ReadKeyRing
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("-----BEGIN")) {
		read = gocrypto.ReadArmoredKeyRing
	}
	all, err := read(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%w", err))
	}
	return all, nil
}

func fingerprintOf(key *pgp.PublicKey) string {
	return strings.ToUpper(hex.EncodeToString(key.Fingerprint))
}

// Write writes the certificates in binary form, without signatures of other people.
func (k Keyring) Write(w io.Writer) error {
	for _, e := range k.permitted.EntityList {
		if err := e.Serialize(w); err != nil {
			return fmt.Errorf("writing keyring: %w", err)
		}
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
	if string(first) != frame("BEGIN", "PGP SIGNED MESSAGE") || end < 0 {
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
	if signatures, err = decodeArmor(blockSignature, rest[end:], MaxKeyring); err != nil {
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

func (k Keyring) verify(signatures []byte, kind pgp.SignatureType, open func() (io.Reader, error)) error {
	errs := []error{ErrNotVouched}
	packets := pgp.NewReader(bytes.NewReader(signatures))
	for {
		p, err := packets.Next()
		if errors.Is(err, io.EOF) {
			return errors.Join(errs...)
		}
		if err != nil {
			return malformed("%w", err)
		}
		s, ok := p.(*pgp.Signature)
		if !ok || s.SigType != kind || s.IssuerKeyId == nil || len(k.permitted.KeysByIdUsage(*s.IssuerKeyId, pgp.KeyFlagSign)) == 0 {
			continue
		}
		var one bytes.Buffer
		if err := s.Serialize(&one); err != nil {
			return malformed("%w", err)
		}
		signed, err := open()
		if err != nil {
			return err
		}
		// Old versions of an archive are signed by keys that have expired since. The policy
		// says which keys may sign, not the clock.
		then := &pgp.Config{Time: func() time.Time { return s.CreationTime }}
		if _, err = gocrypto.CheckDetachedSignature(k.permitted, signed, &one, then); err == nil {
			return nil
		}
		errs = append(errs, err)
	}
}
