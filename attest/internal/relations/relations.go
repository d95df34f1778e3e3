// Package relations encodes a package's relations, such as its dependencies and conflicts,
// as one canonical text (docs/spec/relations.md). apt and pacman read them from an index to
// decide what to install or remove. Rebuilders compute the text from the package, and the
// signer computes it from the package's entry in an index.
//
// Relations that a client interprets differently must give different texts. The text for a
// given package must never change, because logs contain its digest.
package relations

import (
	"encoding/hex"

	"github.com/reprosign/reprosign/attest"
)

// initialCapacity is the initial capacity of a text in bytes, which is enough for most packages.
const initialCapacity = 320

// beginText returns the first line of a text, such as "deb: 2e6e…". The line contains the
// file's digest, so that no two files share a text. Otherwise a withdrawal, which stops
// whatever has a given digest, would affect every file with that text.
func beginText(kind string, file attest.Digest) []byte {
	text := appendName(make([]byte, 0, initialCapacity), kind)
	return append(hex.AppendEncode(text, file[:]), '\n')
}

func appendName(text []byte, name string) []byte { return append(append(text, name...), ": "...) }

// isBlank reports whether c is ASCII white space.
func isBlank(c rune) bool { return c == ' ' || c >= '\t' && c <= '\r' }
