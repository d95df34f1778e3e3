package lookalike

import (
	"bufio"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// xmlText normalizes an XML document, so that a search for ASCII markup needs no XML
// parser:
//
//   - Zero bytes are dropped, which turns the markup of UTF-16 and UTF-32 into ASCII.
//   - A reference such as &#103; becomes its character.
//   - Each run of separators (see isXMLSeparator) becomes one space, or nothing at the
//     beginning.
func xmlText(r *bufio.Reader) *bufio.Reader {
	input := withoutZeros(r)
	last := byte(' ')
	return bufio.NewReader(readFunc(func(p []byte) (n int, err error) {
		for n < len(p) {
			c, err := input.ReadByte()
			if err != nil {
				return n, err
			}
			if c == '&' && skipPrefix(input, "#") {
				c = readReference(input)
			}
			if isXMLSeparator(c) {
				c = ' '
			}
			if c != ' ' || last != ' ' {
				p[n] = c
				n++
			}
			last = c
		}
		return n, nil
	}))
}

// isXMLSeparator reports whether a byte can end the name of an element, or belongs to a byte order mark.
func isXMLSeparator(c byte) bool {
	switch c {
	case ' ', '\t', '\r', '\n', '/', '>', 0xef, 0xbb, 0xbf, 0xfe, 0xff:
		return true
	}
	return false
}

func withoutZeros(r *bufio.Reader) *bufio.Reader {
	var err error // sticky, because a caller's Peek would otherwise consume and lose the error
	return bufio.NewReader(readFunc(func(p []byte) (int, error) {
		n := 0
		for n == 0 && err == nil {
			n, err = r.Read(p)
			n = len(slices.DeleteFunc(p[:n], func(c byte) bool { return c == 0 }))
		}
		return n, err
	}))
}

// readReference reads what follows &#. It returns [utf8.RuneSelf] for every character beyond ASCII.
func readReference(r *bufio.Reader) byte {
	digits := "0123456789"
	if skipPrefix(r, "x") {
		digits += "abcdef"
	}
	value := 0
	for {
		next, err := r.Peek(1)
		if err != nil {
			break
		}
		digit := strings.IndexRune(digits, unicode.ToLower(rune(next[0])))
		if digit < 0 {
			break
		}
		value = min(value*len(digits)+digit, utf8.RuneSelf)
		_, _ = r.Discard(1) // The byte is in the buffer.
	}
	skipPrefix(r, ";")
	return byte(value)
}

// skipPrefix reports whether the next bytes of r are prefix, and skips them if so.
func skipPrefix(r *bufio.Reader, prefix string) bool {
	if !begins(r, prefix) {
		return false
	}
	_, _ = r.Discard(len(prefix)) // The bytes are in the buffer.
	return true
}
