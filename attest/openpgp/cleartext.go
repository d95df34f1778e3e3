package openpgp

import (
	"bytes"
	"crypto"
	"crypto/sha512"
	"fmt"
)

// Cleartext is a signature over a text (type 0x01). Text and signature are in one readable
// file, such as apt's InRelease (RFC 9580 §7).
const Cleartext Kind = "cleartext"

// Limits of texts.
const (
	// MaxText is the size limit of a text in bytes.
	MaxText = 4 << 20
	// MaxTextLine is the size limit of a line in bytes. gpg cuts off lines at a little less
	// than 20,000 bytes before it verifies the signature.
	MaxTextLine = 16 << 10
)

// In a cleartext signed message, cleartextHead comes before the text. cleartextTail ends the text's
// last line and begins the armored signature.
var (
	cleartextHead = []byte("-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n")
	cleartextTail = []byte("\n" + armorLine("BEGIN", blockSignature) + "\n")
)

// SignText returns a signature of kind [Cleartext] over text, without armor. Otherwise it
// is like [SignBytes]. [EncodeCleartext] puts text and signature into one file.
//
// text must respect [MaxText] and [MaxTextLine]. Each line must end in a line feed, with or
// without a carriage return before it. Other ASCII control characters, except tabs, are
// errors. A cleartext signature covers neither the kind of line ending nor trailing spaces
// and tabs, so sign only texts whose meaning does not depend on them.
func SignText(cert *Certificate, key crypto.Signer, text []byte, o Options) ([]byte, error) {
	canonical, err := canonicalText(text)
	if err != nil {
		return nil, fmt.Errorf("signing text: %w", err)
	}
	return signBytes(cert, key, Cleartext, canonical, o)
}

// VerifyText is like [Verify], but for a signature of kind [Cleartext] over text. It also
// refuses a text that [CheckText] refuses.
func VerifyText(cert *Certificate, signature, text []byte) (*Signature, error) {
	s, err := parseKind(Cleartext, signature)
	if err != nil {
		return nil, err
	}
	canonical, err := canonicalText(text)
	if err != nil {
		return nil, fmt.Errorf("verifying OpenPGP signature: %w", err)
	}
	h := sha512.New()
	h.Write(canonical)
	return s.verify(cert, h)
}

// EncodeCleartext combines text and the binary signature into a cleartext signed message,
// for example a Release file into an InRelease file. signature may be several concatenated
// packets. They are parsed, but not verified.
func EncodeCleartext(text, signature []byte) ([]byte, error) {
	if err := checkText(text); err != nil {
		return nil, fmt.Errorf("writing cleartext signed message: %w", err)
	}
	packets, err := SplitSignatures(signature)
	if err != nil {
		return nil, fmt.Errorf("writing cleartext signed message: %w", err)
	}
	for _, p := range packets {
		if _, err := parseKind(Cleartext, p); err != nil {
			return nil, fmt.Errorf("writing cleartext signed message: %w", err)
		}
	}
	message := bytes.Clone(cleartextHead)
	for line := range bytes.Lines(text) {
		// Escape a leading dash, so that the line cannot be taken for an armor line.
		if line[0] == '-' {
			message = append(message, "- "...)
		}
		message = append(message, line...)
	}
	return append(message, Armor(signature)...), nil
}

// DecodeCleartext returns the text and the binary signature in a cleartext signed message.
// It accepts exactly what [EncodeCleartext] writes, and keeps the ends of lines as they are. It
// does not verify the signature; [VerifyText] does, after [SplitSignatures] if there may be several.
func DecodeCleartext(message []byte) (text, signature []byte, err error) {
	text, signature, err = decodeCleartext(message)
	if err != nil {
		return nil, nil, fmt.Errorf("reading cleartext signed message: %w", err)
	}
	return text, signature, nil
}

func decodeCleartext(message []byte) (text, signature []byte, err error) {
	// Escaping adds at most two bytes to a line, so the escaped text is at most three times
	// as long as the text.
	if limit := 3*MaxText + maxArmored(MaxSignature); len(message) > limit {
		return nil, nil, malformed("%d bytes, at most %d allowed", len(message), limit)
	}
	rest, begun := bytes.CutPrefix(message, cleartextHead)
	end := bytes.Index(rest, cleartextTail)
	if !begun || end < 0 {
		return nil, nil, malformed("no text between the frames of a message with SHA512 and a signature")
	}
	end++ // the line feed belongs to the text
	for line := range bytes.Lines(rest[:end]) {
		text = append(text, bytes.TrimPrefix(line, []byte("- "))...)
	}
	signature, err = Dearmor(rest[end:])
	if err != nil {
		return nil, nil, err
	}
	reencoded, err := EncodeCleartext(text, signature)
	if err != nil {
		return nil, nil, err
	}
	if !bytes.Equal(reencoded, message) {
		return nil, nil, malformed("not in the form that this package writes")
	}
	return text, signature, nil
}

// canonicalText returns the bytes that a signature over text covers: its trimmed lines,
// joined by CR LF. The final line ending is not signed (RFC 9580 §7.1).
func canonicalText(text []byte) ([]byte, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	text = trimLines(text)
	return bytes.ReplaceAll(text[:len(text)-1], []byte("\n"), []byte("\r\n")), nil
}

// trimLines removes trailing spaces, tabs and carriage returns from each line. A cleartext
// signature does not cover them.
func trimLines(text []byte) []byte {
	trimmed := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		trimmed = append(append(trimmed, bytes.TrimRight(line, " \t\r\n")...), '\n')
	}
	return trimmed
}

// CheckText returns an error if [SignText] would refuse text.
func CheckText(text []byte) error {
	if err := checkText(text); err != nil {
		return fmt.Errorf("text to be signed: %w", err)
	}
	return nil
}

// checkText rejects a text that is too large, or that different readers of cleartext signed
// messages could split into lines or trim differently.
func checkText(text []byte) error {
	if len(text) > MaxText {
		return malformed("text of %d bytes, at most %d allowed", len(text), MaxText)
	}
	if !bytes.HasSuffix(text, []byte("\n")) {
		return malformed("line %d of the text does not end in a line feed; add one", 1+bytes.Count(text, []byte("\n")))
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		line = line[:len(line)-1]
		if len(line) > MaxTextLine {
			return malformed("line %d of the text has %d bytes, at most %d allowed", number, len(line), MaxTextLine)
		}
		if bytes.ContainsFunc(bytes.TrimSuffix(line, []byte("\r")), func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7F }) {
			return malformed("line %d of the text contains a control character", number)
		}
	}
	return nil
}
