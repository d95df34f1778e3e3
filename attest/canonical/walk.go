package canonical

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// ErrMalformed is wrapped by every error about bytes that are not a well-formed message.
// Retrying with the same bytes cannot succeed.
var ErrMalformed = errors.New("malformed")

// ErrNotCanonical reports JSON that is not in canonical form or has unexpected members.
var ErrNotCanonical = errors.New("not canonical JSON (RFC 8785)")

// Walk is the state of reading or writing one message, from its first byte to its last.
// Most methods take a parameter named before: the fixed JSON text that precedes the value,
// such as a comma and the member's name.
type Walk struct {
	reading bool
	data    []byte // written so far, or left to read
	size    int    // length of the whole input in bytes, when reading
	err     error
}

// Append appends the message that steps writes to b.
func Append(b []byte, steps func(*Walk)) ([]byte, error) {
	w := Walk{data: b}
	steps(&w)
	return w.data, w.err
}

// Read parses data by calling steps. data must be exactly one message of at most limit
// bytes. Errors wrap [ErrMalformed], except errors that steps passes to [Walk.Fail].
func Read(data []byte, limit int, steps func(*Walk)) error {
	if len(data) > limit {
		return fmt.Errorf("%w: %d bytes, at most %d allowed", ErrMalformed, len(data), limit)
	}
	w := Walk{reading: true, data: data, size: len(data)}
	steps(&w)
	if w.err == nil && len(w.data) > 0 {
		w.failAtDifference("")
	}
	return w.err
}

// Reading reports whether the message is being read, not written.
func (w *Walk) Reading() bool { return w.reading }

// Fail stops reading or writing with err. It does nothing if err is nil or if w has already
// failed.
func (w *Walk) Fail(err error) {
	if w.err == nil && err != nil {
		w.err = err
		w.data = nil
	}
}

// failAtDifference stops reading at the first byte that differs from the fixed text want. An empty
// want stands for the end of the message.
func (w *Walk) failAtDifference(want string) {
	const shown = 40
	same := 0
	for same < min(len(w.data), len(want)) && w.data[same] == want[same] {
		same++
	}
	expected := "the end of the message"
	if missing := want[same:]; missing != "" {
		expected = fmt.Sprintf("%.*q", shown, missing)
	}
	w.failAt(same, expected)
}

// failAt stops reading with an error about the byte at offset from the current position. The error
// says what was expected there, but never quotes the input: errors are logged, and a user may have
// passed a private key in place of a statement.
func (w *Walk) failAt(offset int, expected string) {
	w.Fail(fmt.Errorf("%w: %w: expected %s at byte %d of %d", ErrMalformed, ErrNotCanonical, expected, w.size-len(w.data)+offset, w.size))
}

// Text reads or writes fixed text, such as the name of a member. If the input differs, the
// error quotes the expected text.
func (w *Walk) Text(s string) {
	if !appendOrConsume(w, s) {
		w.failAtDifference(s)
	}
}

// Spelling reads or writes a value that the caller has already encoded as s. When reading,
// the caller first decodes the value from [Walk.Ahead] and encodes it again, so that
// Spelling accepts only the canonical form. Unlike [Walk.Text], Spelling does not show the
// value in its error.
func (w *Walk) Spelling(s []byte) {
	if !appendOrConsume(w, s) {
		w.failAt(0, "a value in canonical form")
	}
}

// appendOrConsume appends s when writing, and consumes s when reading. It returns false only if the
// input does not continue with s. After an earlier error it does nothing.
func appendOrConsume[T string | []byte](w *Walk, s T) bool {
	switch {
	case w.err != nil:
	case !w.reading:
		w.data = append(w.data, s...)
	case len(w.data) >= len(s) && string(w.data[:len(s)]) == string(s):
		w.data = w.data[len(s):]
	default:
		return false
	}
	return true
}

// Ahead returns the next n bytes to be read, or fewer at the end, without consuming them.
func (w *Walk) Ahead(n int) []byte { return w.ahead(0, n) }

func (w *Walk) ahead(from, to int) []byte {
	return w.data[min(from, len(w.data)):min(to, len(w.data))]
}

// continuesWith reports whether the unread input starts with s. It returns false when writing.
func (w *Walk) continuesWith(s string) bool { return w.reading && string(w.ahead(0, len(s))) == s }

// Mark reads or writes the optional fixed text s. When writing, it writes s if *b is true.
// When reading, it sets *b to whether s is present.
func (w *Walk) Mark(s string, b *bool) {
	if w.reading {
		*b = w.continuesWith(s)
	}
	if *b {
		w.Text(s)
	}
}

// Has reads or writes the text that precedes an optional value, and reports whether the
// value follows. When writing, present says whether it does. When reading, present is
// ignored.
//
// none is the encoding of the value that writers omit, such as "0" or "null". When reading,
// Has does not consume a member whose value begins with none, so that the next step rejects
// that member.
func (w *Walk) Has(before, none string, present bool) bool {
	if w.reading {
		present = w.continuesWith(before) && string(w.ahead(len(before), len(before)+len(none))) != none
	}
	if present {
		w.Text(before)
	}
	return present
}

var errMissing = errors.New("a required part of the message is missing")

// Present returns *p for the calls that read or write its fields. If *p is nil, it
// allocates *p when reading. When writing, a nil *p makes w fail, and Present returns a
// placeholder.
func Present[T any](w *Walk, p **T) *T {
	if *p != nil {
		return *p
	}
	if w.reading {
		*p = new(T)
		return *p
	}
	w.Fail(errMissing)
	return new(T)
}

// nextItem reports whether an array or object has an item i, and reads or writes the comma before
// that item. A reader stops at the closing bracket end, and a writer after the given number of items.
func (w *Walk) nextItem(end string, i, items int) bool {
	allRead := w.continuesWith(end)
	allWritten := !w.reading && i == items
	if w.err != nil || allRead || allWritten {
		return false
	}
	if i > 0 {
		w.Text(`,`)
	}
	return w.err == nil
}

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
