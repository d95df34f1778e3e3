// Package secrettext finds a secret in a file as a person has saved it: with any line ends, blank
// lines, a byte-order mark, or in UTF-16.
//
// Use [Clean] for keys and other secrets with a syntax, [Passphrases] where a wrong try is harmless,
// and [PIN] for a device that counts wrong tries. Errors never contain the secret.
package secrettext

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
)

// Clean returns a copy of a text in UTF-8, without blanks around its lines and without blank lines
// around it. A binary file is copied as it is.
func Clean(saved []byte) []byte {
	text := savedtext.Decode(saved)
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

// invisible is true for control characters, characters of zero width, and all blanks but the space.
func invisible(r rune) bool { return r != ' ' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) }
