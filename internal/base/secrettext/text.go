// Package secrettext finds a secret in a file as a person has saved it: with any line ends, blank
// lines, a byte-order mark, or in UTF-16.
//
// Use [Clean] for keys and other secrets with a syntax, [Passphrases] where a wrong try is harmless,
// and [PIN] for a device that counts wrong tries. Errors never contain the secret.
package secrettext

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// Clean returns a copy of a text in UTF-8, without blanks around its lines and without blank lines
// around it. A binary file is copied as it is.
func Clean(saved []byte) []byte {
	text := decode(saved)
	if !utf8.Valid(text) && slices.ContainsFunc(text, func(b byte) bool { return b < '\t' }) {
		return bytes.Clone(saved)
	}
	all := lines(text)
	for i := range all {
		all[i] = trim(all[i])
	}
	return trim(bytes.Join(all, []byte("\n")))
}

// decode returns a text in UTF-8, without a byte-order mark. Windows PowerShell writes UTF-16.
func decode(saved []byte) []byte {
	if order := orderOfUTF16(saved); order != nil {
		units := make([]uint16, len(saved)/2)
		for i := range units {
			units[i] = order.Uint16(saved[2*i:])
		}
		saved = []byte(string(utf16.Decode(units)))
	}
	return bytes.TrimPrefix(saved, []byte(byteOrderMark))
}

// orderOfUTF16 returns nil unless a text begins with a byte-order mark or two Latin characters in UTF-16.
func orderOfUTF16(text []byte) binary.ByteOrder {
	if len(text) == 0 || len(text)%2 != 0 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		first := order.Uint16(text)
		if first == '\ufeff' || len(text) > 2 && max(first, order.Uint16(text[2:])) <= unicode.MaxLatin1 {
			return order
		}
	}
	return nil
}

// lines splits a text at LF, CR LF and CR.
func lines(text []byte) (all [][]byte) {
	for line := range bytes.Lines(text) {
		all = append(all, bytes.Split(bytes.TrimRight(line, "\r\n"), []byte("\r"))...)
	}
	return all
}

func filledLines(text []byte) [][]byte {
	return slices.DeleteFunc(lines(text), func(line []byte) bool { return len(trim(line)) == 0 })
}

func trim(text []byte) []byte {
	return bytes.TrimFunc(text, func(r rune) bool { return r == ' ' || invisible(r) })
}

// invisible is true for control characters, characters of zero width, and all blanks but the space.
func invisible(r rune) bool { return r != ' ' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) }
