// Package secrettext extracts a secret from a file that a person has saved with an editor.
// The file may have any line endings, blank lines or a byte-order mark, or be in UTF-16.
//
// Use [Clean] for keys and other secrets with a syntax, [Passphrases] where a wrong attempt
// is harmless, and [PIN] for a device that counts wrong attempts. Errors never contain the
// secret.
package secrettext

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
)

// Clean returns a copy of saved in UTF-8, with each line trimmed and without leading or
// trailing blank lines. Binary content is copied unchanged.
func Clean(saved []byte) []byte {
	text := savedtext.Decode(saved)
	// Treat the content as binary if it is not UTF-8 and has control bytes that text does
	// not have.
	if !utf8.Valid(text) && slices.ContainsFunc(text, func(b byte) bool { return b < '\t' }) {
		return bytes.Clone(saved)
	}
	all := lines(text)
	for i := range all {
		all[i] = trim(all[i])
	}
	return trim(bytes.Join(all, []byte("\n")))
}

// lines splits a text at LF, CR LF and CR.
func lines(text []byte) (all [][]byte) {
	for line := range bytes.Lines(text) {
		all = append(all, bytes.Split(bytes.TrimRight(line, "\r\n"), []byte("\r"))...)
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
