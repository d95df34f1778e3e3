// Package input reads what a person types at the terminal, or has saved as a secret in a file.
// Such a file may have blank lines, and be in any form that [savedtext.Normalize] accepts.
//
// Use [CleanSecret] for keys and other secrets with a syntax, [Passphrases] where a wrong attempt
// is harmless, and [PIN] for a device that counts wrong attempts. Errors never contain the
// secret.
package input

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// CleanSecret returns a copy of saved in UTF-8, with each line trimmed and without leading or
// trailing blank lines. A binary key is copied unchanged. The errors are those of
// [savedtext.Normalize].
func CleanSecret(saved []byte) ([]byte, error) {
	if isBinaryKey(saved) {
		return bytes.Clone(saved), nil
	}
	text, err := savedtext.Normalize(saved)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	all := lines(text)
	for i := range all {
		all[i] = trim(all[i])
	}
	return trim(bytes.Join(all, []byte("\n"))), nil
}

// isBinaryKey reports whether saved is not UTF-8 and has control bytes that text does not have.
func isBinaryKey(saved []byte) bool {
	text := savedtext.Decode(saved)
	defer clear(text)
	return !utf8.Valid(text) && slices.ContainsFunc(text, func(b byte) bool { return b < '\t' })
}

// lines splits a text at LF and CR LF.
func lines(text []byte) (all [][]byte) {
	for line := range bytes.Lines(text) {
		all = append(all, withoutLineBreak(line))
	}
	return all
}

func nonBlankLines(text []byte) [][]byte {
	return slices.DeleteFunc(lines(text), func(line []byte) bool { return len(trim(line)) == 0 })
}

func trim(text []byte) []byte {
	return bytes.TrimFunc(text, func(r rune) bool { return r == ' ' || invisible(r) })
}

// invisible reports whether r is a control character, a format character such as a
// zero-width space, or white space other than the ASCII space.
func invisible(r rune) bool { return r != ' ' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) }
