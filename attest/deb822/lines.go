package deb822

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// blanks are the whitespace characters that are ignored at the end of a line and around a
// value.
const blanks = " \t\r\n"

func trim(s string) string { return strings.Trim(s, blanks) }

// scan returns the next line of the file without blanks at its end.
func (r *Reader) scan() ([]byte, error) {
	if !r.lines.Scan() {
		if err := r.lines.Err(); err != nil {
			return nil, fmt.Errorf("line %d: %w", r.line+1, err)
		}
		return nil, io.EOF
	}
	line := r.lines.Bytes()
	r.line++
	if r.line == 1 {
		line = bytes.TrimPrefix(line, []byte("\ufeff"))
	}
	return bytes.TrimRight(line, blanks), nil
}

// read returns the next line of the text, without the framing of a clear-signed message.
// Such a message must be the whole file, because text around it would look signed
// although it is not. read returns one empty line in place of the message's header, and
// one in place of its signature.
func (r *Reader) read() ([]byte, error) {
	line, err := r.scan()
	switch {
	case errors.Is(err, io.EOF) && r.signed:
		return nil, fmt.Errorf("line %d: the signed message ends without its signature", r.line)
	case err != nil:
		return nil, err
	case len(line) == 0:
		return line, nil
	case r.ended:
		return nil, fmt.Errorf("line %d: text after the signed message", r.line)
	case !r.started && string(line) == beginMessage:
		r.started, r.signed = true, true
		// Skip the armor headers, which end at the first blank line.
		return r.skipThrough(func(line []byte) bool { return len(line) == 0 })
	case r.signed && string(line) == beginSignature:
		if _, err := r.skipThrough(func(line []byte) bool { return string(line) == endSignature }); err != nil {
			return nil, err
		}
		r.signed, r.ended = false, true
		// The signature counts as a blank line, which ends the last paragraph.
		return nil, nil
	case r.signed:
		// Undo OpenPGP's dash-escaping.
		line = bytes.TrimPrefix(line, []byte("- "))
	}
	r.started = true
	return line, nil
}

// skipThrough discards lines up to and including the first line for which last returns
// true. On success it returns an empty line.
func (r *Reader) skipThrough(last func(line []byte) bool) ([]byte, error) {
	for {
		line, err := r.scan()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("line %d: the signed message is incomplete", r.line)
		}
		if err != nil || last(line) {
			return nil, err
		}
	}
}
