// Package relations writes the fields of a package by which apt or pacman decide what to install or
// remove, as one text (docs/spec/relations.md). Rebuilders compute it from the package and the signer
// from an entry of an index.
//
// Two entries that a client reads differently must give different texts. The text of a package must
// never change, because logs have its digest.
package relations

import (
	"encoding/hex"

	"github.com/reprosign/reprosign/attest"
)

// usualSize is enough for most packages, in bytes.
const usualSize = 320

// beginText returns the first line of a text. The line has the file's digest, so that no two files
// share a text. A withdrawal names a digest, and would otherwise concern every file with that text.
func beginText(kind string, file attest.Digest) []byte {
	text := appendName(make([]byte, 0, usualSize), kind)
	return append(hex.AppendEncode(text, file[:]), '\n')
}

func appendName(text []byte, name string) []byte { return append(append(text, name...), ": "...) }

// isBlank reports whether c is white space of ASCII.
func isBlank(c rune) bool { return c == ' ' || c >= '\t' && c <= '\r' }
