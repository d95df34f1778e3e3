package input

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// WholeSecret returns the text of saved, the content of a passphrase file, in UTF-8 and without a
// byte-order mark or the final line break. Older versions of reprosign used this text as
// the passphrase.
func WholeSecret(saved []byte) []byte { return withoutLineBreak(savedtext.Decode(saved)) }

func withoutLineBreak(text []byte) []byte {
	if line, found := bytes.CutSuffix(text, []byte("\n")); found {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return text
}

// Passphrase returns the passphrase in the file content saved, for use when a new
// passphrase is set. If the file has exactly one non-blank line, that line is the
// passphrase. Otherwise the passphrase is the [WholeSecret] text, because the first line may be a
// title that anybody can guess.
func Passphrase(saved []byte) []byte {
	if nonBlank := nonBlankLines(savedtext.Decode(saved)); len(nonBlank) == 1 {
		return nonBlank[0]
	}
	return WholeSecret(saved)
}

// Passphrases returns the distinct passphrases that the file content saved may stand for,
// starting with the result of [Passphrase]. People and programs interpret such a file in
// different ways, so an existing passphrase may be any of them. A file with one plain line
// and a Unix line ending has only one candidate.
func Passphrases(saved []byte) [][]byte {
	others := [][]byte{WholeSecret(saved)}
	if nonBlank := nonBlankLines(savedtext.Decode(saved)); len(nonBlank) > 0 {
		others = append(others, nonBlank[0], trim(nonBlank[0]))
	}
	others = append(others, asGPG(saved), withoutLineBreak(saved)) // the first release of reprosign kept a byte-order mark
	all := [][]byte{Passphrase(saved)}
	for _, other := range others {
		if len(other) > 0 && !slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, other) }) {
			all = append(all, other)
		}
	}
	return all
}

// asGPG returns the passphrase that gpg --passphrase-file reads from saved. gpg keeps a
// byte-order mark and a carriage return.
func asGPG(saved []byte) []byte {
	if end := bytes.IndexAny(saved, "\n\x00"); end >= 0 {
		return saved[:end]
	}
	return saved
}

// TryPassphrases calls use with each candidate from [Passphrases], until use returns nil or an error
// that does not wrap errWrong. It returns the last result.
func TryPassphrases(saved []byte, errWrong error, use func(passphrase []byte) error) (err error) {
	for _, passphrase := range Passphrases(saved) {
		err = use(passphrase)
		if !errors.Is(err, errWrong) {
			break
		}
	}
	return err
}

// NetHSMPassphrase returns the candidates from [Passphrases] that a NetHSM, a network signing
// device, accepts as a passphrase: 10 to 200 bytes of UTF-8. If there is none, it returns
// only the result of [Passphrase].
func NetHSMPassphrase(saved []byte) (candidates []string) {
	const shortest, longest = 10, 200 // bytes
	for _, p := range Passphrases(saved) {
		if len(p) >= shortest && len(p) <= longest && utf8.Valid(p) {
			candidates = append(candidates, string(p))
		}
	}
	if candidates == nil {
		return []string{string(Passphrase(saved))}
	}
	return candidates
}

// PIN returns the first non-blank line of the file content saved, or nil if there is none.
// It fails if that line is probably not the PIN, so that the mistake does not use up one of
// the few attempts that a smart card or token allows.
func PIN(saved []byte) ([]byte, error) {
	text := savedtext.Decode(saved)
	nonBlank := nonBlankLines(text)
	if len(nonBlank) == 0 {
		return nil, nil
	}
	line := nonBlank[0]
	fault := faultOfPIN(line, len(nonBlank) > 1)
	isNumber := len(bytes.Trim(trim(line), `0123456789"'`)) == 0
	// A file without a line break (the line is the whole text) is accepted despite a fault,
	// because a password may merely look like a mistake. A padded or quoted number is still
	// rejected.
	if fault == "" || len(line) == len(text) && !isNumber {
		return line, nil
	}
	return nil, fmt.Errorf("it was not sent, because its line %s; save only the PIN, as with printf %%s PIN >FILE", fault)
}

// faultOfPIN explains why line is probably not a PIN, or returns "". moreFollow is true if
// the file has further non-blank lines.
func faultOfPIN(line []byte, moreFollow bool) string {
	first := line[0]
	last := line[len(line)-1]
	switch {
	case bytes.ContainsFunc(line, invisible):
		return "has an invisible character"
	case first == ' ' || last == ' ':
		return "begins or ends with a space"
	case first == last && (first == '"' || first == '\''):
		return "is in quotes"
	case moreFollow && (first == '#' || last == ':' || bytes.HasPrefix(line, []byte("-----BEGIN"))):
		return "looks like a title"
	}
	return ""
}
