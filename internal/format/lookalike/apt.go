package lookalike

import (
	"bufio"
	"bytes"
	"errors"
	"strings"
)

const blanks = " \t\v\f\r"

// checkApt rejects a file whose signature would also be valid for a Release file, apt's
// signed index: a file whose first paragraph, as apt parses it, lists files with their
// SHA256 or SHA512. Without such a list, apt accepts no package from a Release file.
//
// This also covers a signature that is moved into an InRelease file, because apt then
// verifies and parses the same bytes.
func checkApt(r *bufio.Reader) error {
	// apt unwraps a Release file that is itself a signed message, and does not verify that
	// signature. Its first paragraph then comes after the armor, so all lines count.
	wrapped := begins(r, "-----BEGIN PGP SIGNED MESSAGE-----")
	f := field{inName: true} // leading empty lines do not end the paragraph
	for {
		// Undo the dash-escaping of a signed message.
		if wrapped && begins(r, "- ") {
			_, _ = r.Discard(len("- ")) // the bytes are buffered
		}
		skipAll(r, "\r")
		if begins(r, "\n") && !f.inName && !wrapped {
			return nil
		}
		// A line begins a new field unless it begins with white space, or with the colon
		// that the current field still lacks.
		if !nextIsOneOf(r, blanks+"\n") && !(f.inName && begins(r, ":")) {
			f = beginField(r)
		}
		more := f.readLine(r)
		if f.words >= wordsOfEntry {
			return &Error{
				"apt would read it as a Release file: it has a field " + f.hash + " that lists files",
				"rename the field, or compress the file",
			}
		}
		if !more {
			return nil
		}
	}
}

const wordsOfEntry = 3 // hash, size and name

// field is the parser's state for the current field of a Release file.
type field struct {
	hash string // "SHA256" or "SHA512" if the field has that name, and otherwise ""
	// inName is true until the field's colon has been read. apt searches for the colon even
	// across empty lines, so binary data before the fields is just another field.
	inName bool
	digits int // hexadecimal digits in the current word; -1 if it has other characters
	words  int // words in the value, counted from its first hash
	inWord bool
}

// beginField starts a new field. If the next bytes are SHA256 or SHA512 in any case, it
// consumes them and records the name.
func beginField(r *bufio.Reader) field {
	next, _ := r.Peek(len("SHA256"))
	for _, hash := range []string{"SHA256", "SHA512"} {
		if bytes.EqualFold(next, []byte(hash)) {
			_, _ = r.Discard(len(hash)) // the bytes are buffered
			return field{hash: hash, inName: true}
		}
	}
	return field{inName: true}
}

// readLine reads the rest of a line of the field, and reports whether another line follows.
func (f *field) readLine(r *bufio.Reader) bool {
	for {
		part, err := r.ReadSlice('\n')
		if f.inName {
			name, value, found := bytes.Cut(part, []byte(":"))
			if len(bytes.TrimLeft(name, blanks+"\n")) > 0 {
				f.hash = ""
			}
			f.inName = !found
			part = value
		}
		for i := 0; f.hash != "" && i < len(part); i++ {
			f.scanValueByte(part[i])
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return err == nil
		}
	}
}

// scanValueByte updates the word counts for the next byte of the field's value. Within an
// entry, apt does not treat a line feed as a word separator.
func (f *field) scanValueByte(c byte) {
	const shortestHash = 64
	blank := c == ' ' || c == '\t'
	// The first word counts once a blank ends a hash. Each later word counts at its first
	// byte.
	if f.words == 0 && blank && f.digits >= shortestHash || f.words > 0 && !blank && !f.inWord {
		f.words++
	}
	f.inWord = !blank
	switch {
	case strings.IndexByte(blanks+"\n", c) >= 0:
		f.digits = 0
	case f.digits >= 0 && strings.IndexByte("0123456789abcdefABCDEF", c) >= 0:
		f.digits++
	default:
		f.digits = -1
	}
}

func nextIsOneOf(r *bufio.Reader, set string) bool {
	next, err := r.Peek(1)
	return err == nil && strings.IndexByte(set, next[0]) >= 0
}

func skipAll(r *bufio.Reader, set string) {
	for nextIsOneOf(r, set) {
		_, _ = r.Discard(1) // the byte is buffered
	}
}
