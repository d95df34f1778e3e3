package secrettext

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
)

// Whole returns all of a text but one line break at its end. Earlier versions set passphrases so.
func Whole(saved []byte) []byte { return withoutLineBreak(savedtext.Decode(saved)) }

func withoutLineBreak(text []byte) []byte {
	if line, found := bytes.CutSuffix(text, []byte("\n")); found {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return text
}

// Passphrase returns the passphrase to set from a file: its only line. Of several lines it takes all,
// because the first may be a title that anybody can guess.
func Passphrase(saved []byte) []byte {
	if filled := nonBlankLines(savedtext.Decode(saved)); len(filled) == 1 {
		return filled[0]
	}
	return Whole(saved)
}

// Passphrases returns all that a person or a program may have set from a file, beginning with
// [Passphrase]. For one plain line there is no other.
func Passphrases(saved []byte) [][]byte {
	others := [][]byte{Whole(saved)}
	if filled := nonBlankLines(savedtext.Decode(saved)); len(filled) > 0 {
		others = append(others, filled[0], trim(filled[0]))
	}
	others = append(others, asGPG(saved), withoutLineBreak(saved)) // the first release kept a byte-order mark
	all := [][]byte{Passphrase(saved)}
	for _, other := range others {
		if len(other) > 0 && !slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, other) }) {
			all = append(all, other)
		}
	}
	return all
}

// asGPG returns what gpg --passphrase-file reads. It keeps a byte-order mark and a carriage return.
func asGPG(saved []byte) []byte {
	if end := bytes.IndexAny(saved, "\n\x00"); end >= 0 {
		return saved[:end]
	}
	return saved
}

// Try calls use with each of [Passphrases] while its error wraps wrong, and returns the last error.
func Try(saved []byte, wrong error, use func(passphrase []byte) error) (err error) {
	for _, passphrase := range Passphrases(saved) {
		err = use(passphrase)
		if !errors.Is(err, wrong) {
			break
		}
	}
	return err
}

// ForNetHSM returns the results of [Passphrases] that a NetHSM allows. If none fits, it returns the first.
func ForNetHSM(saved []byte) (possible []string) {
	const shortest, longest = 10, 200 // bytes
	for _, p := range Passphrases(saved) {
		if len(p) >= shortest && len(p) <= longest && utf8.Valid(p) {
			possible = append(possible, string(p))
		}
	}
	if possible == nil {
		return []string{string(Passphrase(saved))}
	}
	return possible
}

// PIN returns the first line of a file that is not blank, or nothing if there is none. It fails if
// that line is probably not the PIN, so that the mistake costs no try.
func PIN(saved []byte) ([]byte, error) {
	text := savedtext.Decode(saved)
	filled := nonBlankLines(text)
	if len(filled) == 0 {
		return nil, nil
	}
	line := filled[0]
	fault := faultOfPIN(line, len(filled) > 1)
	isNumber := len(bytes.Trim(trim(line), `0123456789"'`)) == 0
	// Without a line break, a file can hold a password that only looks mistaken.
	if fault == "" || len(line) == len(text) && !isNumber {
		return line, nil
	}
	return nil, fmt.Errorf("it was not sent, because its line %s; save only the PIN, as with printf %%s PIN >FILE", fault)
}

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
