package canonical

import (
	"errors"
	"fmt"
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
