package canonical

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// Hex reads or writes the fixed text before, followed by b as a quoted string of
// hexadecimal digits. When reading, it expects exactly len(b) bytes and stores them in b.
func (w *Walk) Hex(before string, b []byte) {
	w.Text(before)
	w.Text(`"`)
	if w.reading {
		// If the input is not lower-case hexadecimal, hexAgain finds that it differs from b.
		_, _ = hex.Decode(b, w.ahead(0, hex.EncodedLen(len(b))))
	}
	w.hexAgain(b)
}

// HexAgain reads or writes a hexadecimal value that is already known, such as a digest that
// occurred earlier in the message. When reading, it compares the input with b and does not
// change b. Unlike in [Walk.Hex], the fixed text before must include the opening quote.
func (w *Walk) HexAgain(before string, b []byte) {
	w.Text(before)
	w.hexAgain(b)
}

func (w *Walk) hexAgain(b []byte) {
	// The buffer has room for a SHA-512 digest and the closing quote.
	var spelling [2*64 + 1]byte
	w.Spelling(append(hex.AppendEncode(spelling[:0], b), '"'))
}

// HexUnlessZero reads or writes an optional digest, which is omitted together with before
// if b is all zeros. It reports whether the digest is present. before must end with the
// opening quote.
func (w *Walk) HexUnlessZero(before string, b []byte) bool {
	if w.reading {
		clear(b)
		if w.continuesWith(before) {
			// As in Hex, the comparison in HexAgain rejects invalid digits.
			_, _ = hex.Decode(b, w.ahead(len(before), len(before)+hex.EncodedLen(len(b))))
		}
	}
	isPresent := slices.ContainsFunc(b, func(c byte) bool { return c != 0 })
	if isPresent {
		w.HexAgain(before, b)
	}
	return isPresent
}

// Truth reads or writes a boolean.
func (w *Walk) Truth(before string, b *bool) {
	w.Text(before)
	if w.reading {
		*b = w.continuesWith("true")
	}
	w.Text(strconv.FormatBool(*b))
}

var strictBase64 = base64.StdEncoding.Strict()

// Base64 reads or writes bytes in standard base64 with padding.
func (w *Walk) Base64(before string, b *[]byte) {
	w.Text(before)
	w.Text(`"`)
	switch {
	case w.err != nil:
	case !w.reading:
		w.data = strictBase64.AppendEncode(w.data, *b)
	default:
		text, _, _ := bytes.Cut(w.data, []byte(`"`))
		decoded, err := strictBase64.AppendDecode(nil, text)
		// Even the strict decoder skips line ends. Comparing the lengths finds them.
		if err != nil || strictBase64.EncodedLen(len(decoded)) != len(text) {
			w.failAt(0, "standard base64")
			return
		}
		*b = decoded
		w.data = w.data[len(text):]
	}
	w.Text(`"`)
}

// Number reads or writes a whole number. Reading accepts only 0 to 2^53-1, the numbers that
// JSON represents exactly. Writing does not check that range.
func Number[N int | int64 | uint64](w *Walk, before string, n *N) {
	w.Text(before)
	if w.reading {
		// The error can be ignored: if the input is not a canonical number, it differs from
		// the encoded guess, and Spelling fails below. The largest number has 16 digits.
		digits := len(w.data) - len(bytes.TrimLeft(w.data, "0123456789"))
		guess, _ := strconv.ParseUint(string(w.ahead(0, min(digits, 16))), 10, 53)
		*n = N(guess)
	}
	var spelling [20]byte
	w.Spelling(strconv.AppendInt(spelling[:0], int64(*n), 10))
}

// Word reads or writes a string.
func Word[S ~string](w *Walk, before string, s *S) {
	w.Text(before)
	switch {
	case w.err != nil:
	case !w.reading:
		if plainPrefixLen(*s) == len(*s) {
			w.data = append(append(append(w.data, '"'), *s...), '"')
			return
		}
		data, err := jsontext.AppendQuote(w.data, *s)
		w.data = data
		w.Fail(err)
	default:
		text, spelling := w.peekString()
		if spelling == nil || !bytes.HasPrefix(w.data, spelling) {
			w.failAt(0, "a string in canonical form")
			return
		}
		*s = S(text)
		w.data = w.data[len(spelling):]
	}
}

// peekString decodes the JSON string at the start of the input without consuming it. It returns the
// string's value and its canonical spelling, or nil if the input does not start with a valid string.
func (w *Walk) peekString() (text, spelling []byte) {
	if len(w.data) == 0 || w.data[0] != '"' {
		return nil, nil
	}
	end := 1 + plainPrefixLen(w.data[1:])
	// Fast path: a plain ASCII string is its own canonical spelling.
	if end < len(w.data) && w.data[end] == '"' {
		return w.data[1:end], w.data[:end+1]
	}
	// Find the closing quote, skipping escaped characters.
	for ; end < len(w.data) && w.data[end] != '"'; end++ {
		if w.data[end] == '\\' {
			end++
		}
	}
	text, err := jsontext.AppendUnquote(nil, w.data[:min(end+1, len(w.data))])
	if err != nil {
		return nil, nil
	}
	spelling, _ = jsontext.AppendQuote(nil, text)
	return text, spelling
}

// plainPrefixLen returns how many bytes at the start of s are ASCII that JSON does not escape.
func plainPrefixLen[T ~string | ~[]byte](s T) int {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			return i
		}
	}
	return len(s)
}

// List reads or writes an array. It calls step for each item.
func List[T any](w *Walk, before string, items *[]T, step func(*T)) {
	w.Text(before)
	w.Text(`[`)
	if w.reading {
		*items = []T{}
	}
	for i := 0; w.nextItem(`]`, i, len(*items)); i++ {
		if w.reading {
			*items = append(*items, *new(T))
		}
		step(&(*items)[i])
	}
	w.Text(`]`)
}

// Words reads or writes an object whose values are strings. Its names are sorted by their
// bytes. That is the order of RFC 8785 for ASCII names, so callers must refuse other names.
func (w *Walk) Words(before string, m *map[string]string) {
	w.Text(before)
	w.Text(`{`)
	names := slices.Sorted(maps.Keys(*m))
	if w.reading {
		*m = map[string]string{}
	}
	for i := 0; w.nextItem(`}`, i, len(names)); i++ {
		if w.reading {
			names = append(names, "")
		}
		Word(w, "", &names[i])
		if i > 0 && names[i] <= names[i-1] {
			w.failAt(0, "sorted names without duplicates")
		}
		value := (*m)[names[i]]
		Word(w, `:`, &value)
		// A writer must not change the map, because other goroutines may be reading it.
		if w.reading {
			(*m)[names[i]] = value
		}
	}
	w.Text(`}`)
}
