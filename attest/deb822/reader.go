package deb822

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Limits of one paragraph. Paragraphs in Debian's Packages files have up to 80 KB, and a
// Release file is one paragraph of 150 KB.
const (
	MaxParagraph = 8 << 20 // bytes
	MaxFields    = 256
)

// The frame of a clear-signed message (RFC 9580 §7).
const (
	beginMessage   = "-----BEGIN PGP SIGNED MESSAGE-----"
	beginSignature = "-----BEGIN PGP SIGNATURE-----"
	endSignature   = "-----END PGP SIGNATURE-----"
)

// Reader reads paragraphs one by one. It needs memory for one paragraph only.
type Reader struct {
	// Comments allows lines that begin with #, as in debian/control, and skips them. If it
	// is false, they are errors.
	Comments bool

	lines   *bufio.Scanner
	line    int  // number of the last line read
	started bool // a non-blank line was read
	signed  bool // the reader is inside a signed message
	ended   bool // the signed message has ended
	// text holds the lines of the current paragraph, and fields locates its fields in text.
	text   []byte
	fields []span
}

// span locates a field in Reader.text, by the offsets of its name, its colon and its end.
type span struct{ name, colon, end int }

// NewReader returns a reader of the paragraphs in r.
func NewReader(r io.Reader) *Reader {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, MaxParagraph)
	return &Reader{lines: lines}
}

// Next returns the next paragraph, or [io.EOF] after the last one.
func (r *Reader) Next() (Paragraph, error) {
	r.text, r.fields = r.text[:0], r.fields[:0]
	for {
		line, err := r.read()
		if err == io.EOF && len(r.fields) > 0 { //nolint:errorlint // read returns it as it is
			return r.paragraph(), nil
		}
		if err != nil {
			return nil, err
		}
		switch {
		case len(line) == 0 && len(r.fields) > 0:
			return r.paragraph(), nil
		case len(line) == 0:
		case line[0] == '#' && r.Comments:
		default:
			if err := r.add(line); err != nil {
				return nil, fmt.Errorf("line %d: %w", r.line, err)
			}
		}
	}
}

// add appends a line to the paragraph.
func (r *Reader) add(line []byte) error {
	if len(r.text)+len(line) >= MaxParagraph {
		return fmt.Errorf("paragraph of more than %d bytes", MaxParagraph)
	}
	begin := len(r.text)
	r.text = append(append(r.text, line...), '\n')
	if line[0] == ' ' || line[0] == '\t' {
		if len(r.fields) == 0 {
			return fmt.Errorf("%.80q continues a field, but there is none before it", line)
		}
		r.fields[len(r.fields)-1].end = len(r.text)
		return nil
	}
	name, _, ok := bytes.Cut(line, []byte(":"))
	if !ok || !isName(name) {
		return fmt.Errorf("%.80q is not a field: a name, a colon and a value", line)
	}
	for _, f := range r.fields {
		if bytes.EqualFold(r.text[f.name:f.colon], name) {
			return fmt.Errorf("field %s is given twice", name)
		}
	}
	if len(r.fields) == MaxFields {
		return fmt.Errorf("paragraph of more than %d fields", MaxFields)
	}
	r.fields = append(r.fields, span{begin, begin + len(name), len(r.text)})
	return nil
}

// isName reports whether name, the text before the first colon of a line, is a valid field
// name according to deb822(5): printable ASCII without spaces that begins with neither "-"
// nor "#".
func isName(name []byte) bool {
	for _, c := range name {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return len(name) > 0 && name[0] != '-' && name[0] != '#'
}

func (r *Reader) paragraph() Paragraph {
	text := string(r.text) // the one copy that all fields share
	p := make(Paragraph, len(r.fields))
	for i, f := range r.fields {
		p[i] = Field{Name: text[f.name:f.colon], Value: trim(text[f.colon+1 : f.end])}
	}
	return p
}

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

// Field is one field of a paragraph.
type Field struct {
	Name string // with the capitalization used in the file
	// Value is the text after the colon, without leading and trailing whitespace. It can
	// have several lines, in which case each continuation line begins with a space or tab.
	Value string
}

// Paragraph is a list of fields in the order of the file. Each name occurs once.
type Paragraph []Field

// Get returns the value of the named field, or "" if there is no such field. The name is
// case-insensitive.
func (p Paragraph) Get(name string) string {
	for _, f := range p {
		if strings.EqualFold(f.Name, name) {
			return f.Value
		}
	}
	return ""
}

// Has reports whether the paragraph has a field with this name, even if it is empty.
func (p Paragraph) Has(name string) bool {
	for _, f := range p {
		if strings.EqualFold(f.Name, name) {
			return true
		}
	}
	return false
}

// Only reads a file that has exactly one paragraph.
func Only(r io.Reader) (Paragraph, error) {
	paragraphs := NewReader(r)
	p, err := paragraphs.Next()
	if errors.Is(err, io.EOF) {
		return nil, errors.New("file has no fields")
	}
	if err != nil {
		return nil, err
	}
	switch _, err := paragraphs.Next(); {
	case err == nil:
		return nil, fmt.Errorf("line %d: more than one paragraph", paragraphs.line)
	case !errors.Is(err, io.EOF):
		return nil, err
	}
	return p, nil
}
