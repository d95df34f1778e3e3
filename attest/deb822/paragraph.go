package deb822

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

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
