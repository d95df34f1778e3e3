// Package savedtext undoes what editors and shells do to a text when a person saves it.
// Pass a text file that a person writes or copies through [Normalize] before parsing it.
//
// Never normalize a file whose bytes are hashed or signed, such as a source, a package or
// an index.
package savedtext

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"unicode"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

// Normalize converts saved from UTF-16 to UTF-8 if necessary, and its line ends to line
// feeds. It removes a byte-order mark at the start of a line, and a surrounding Markdown
// code fence. Line numbers are preserved, so that errors can refer to them.
//
// A binary file, such as a certificate without armor, is returned unchanged. Bytes in other
// encodings, which may occur in a comment, are kept. The result may share memory with
// saved.
func Normalize(saved []byte) []byte {
	text := Decode(saved)
	if isBinary(text) {
		return saved
	}
	text = toLineFeed(text, "\r\r\n") // a file that was converted twice
	text = toLineFeed(text, "\r\n")
	text = toLineFeed(text, "\r")
	text = toLineFeed(text, "\n"+byteOrderMark) // files that were joined with cat
	return withoutFence(text)
}

// Decode converts saved from UTF-16, which Windows PowerShell writes, to UTF-8 if
// necessary, and removes a leading byte-order mark. It changes nothing else.
func Decode(saved []byte) []byte {
	if order := detectUTF16(saved); order != nil {
		units := make([]uint16, len(saved)/2)
		for i := range units {
			units[i] = order.Uint16(saved[2*i:])
		}
		saved = []byte(string(utf16.Decode(units)))
	}
	return bytes.TrimPrefix(saved, []byte(byteOrderMark))
}

// detectUTF16 returns the byte order of text if it has an even length and begins with a
// byte-order mark or two Latin-1 characters in UTF-16. Otherwise it returns nil.
func detectUTF16(text []byte) binary.ByteOrder {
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

// isBinary reports whether data contains a byte from 0 to 8. Text has no such bytes, but
// the headers of OpenPGP, DER and gzip do.
func isBinary(data []byte) bool {
	return slices.ContainsFunc(data, func(b byte) bool { return b < '\t' })
}

// toLineFeed replaces each occurrence of end with a line feed. It does not copy text if
// there is none, since some texts are large.
func toLineFeed(text []byte, end string) []byte {
	if !bytes.Contains(text, []byte(end)) {
		return text
	}
	return bytes.ReplaceAll(text, []byte(end), []byte("\n"))
}

// fenced matches a text that was copied from a chat or a README together with its code fence.
var fenced = regexp.MustCompile("\\A(\\s*)```\\w*[ \\t]*(\\n(?s:.*)\\n)[ \\t]*```\\s*\\z")

// withoutFence removes a Markdown code fence around text. An empty line replaces the
// opening fence, which preserves the line numbers.
func withoutFence(text []byte) []byte {
	parts := fenced.FindSubmatch(text)
	if parts == nil {
		return text
	}
	return slices.Concat(parts[1], parts[2])
}

// ExplainSpaces adds a hint to the parser error err if text contains a no-break space,
// which looks like an ordinary space. [Normalize] keeps that character, because it may be
// part of a value.
func ExplainSpaces(err error, text []byte) error {
	before, _, found := bytes.Cut(text, []byte("\u00a0"))
	if err == nil || !found {
		return err
	}
	line := 1 + bytes.Count(before, []byte("\n"))
	return fmt.Errorf("%w; line %d has a no-break space, perhaps from a web page: replace it by a plain space", err, line)
}
