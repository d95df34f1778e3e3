package authenticode

import (
	"bytes"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/reprosign/reprosign/attest"
)

// Parts that are the same in every signature, in DER.
var (
	oidSignedData    = oid(1, 2, 840, 113549, 1, 7, 2)
	oidContentType   = oid(1, 2, 840, 113549, 1, 9, 3)
	oidMessageDigest = oid(1, 2, 840, 113549, 1, 9, 4)
	oidIndirectData  = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 4)
	oidOpusInfo      = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 12)
	oidPEImageData   = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 15)

	algorithmSHA256 = sequence(oid(2, 16, 840, 1, 101, 3, 4, 2, 1), element(asn1.NULL))
	algorithmRSA    = sequence(oid(1, 2, 840, 113549, 1, 1, 1), element(asn1.NULL))
	version1        = element(asn1.INTEGER, []byte{1})
)

// element returns the DER element with the given tag and the concatenated content. It
// panics for a tag number above 30 or for 4 GiB of content.
func element(tag asn1.Tag, content ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(content...)) })
	return b.BytesOrPanic()
}

func oid(arcs ...int) []byte {
	var b cryptobyte.Builder
	b.AddASN1ObjectIdentifier(arcs)
	return b.BytesOrPanic()
}

func sequence(members ...[]byte) []byte { return element(asn1.SEQUENCE, members...) }

// set returns a SET whose members are sorted as DER requires.
func set(members ...[]byte) []byte {
	return element(asn1.SET, slices.SortedFunc(slices.Values(members), bytes.Compare)...)
}

// tagged returns a constructed element with the context-specific tag n, written [n] in
// ASN.1.
func tagged(n asn1.Tag, members ...[]byte) []byte {
	return element(n.ContextSpecific().Constructed(), members...)
}

// contentOf returns the content of the element der, without its tag and length, or nil if
// der is malformed.
func contentOf(der cryptobyte.String) []byte {
	var inside cryptobyte.String
	if !der.ReadAnyASN1(&inside, nil) {
		return nil
	}
	return inside
}

// member returns the nested element of der that path selects. Each number in path is a
// zero-based position in the enclosing element. It returns nil if there is no such element.
func member(der cryptobyte.String, path ...int) []byte {
	for _, position := range path {
		rest := cryptobyte.String(contentOf(der))
		for range position + 1 {
			if !rest.ReadAnyASN1Element(&der, nil) {
				return nil
			}
		}
	}
	return der
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}
