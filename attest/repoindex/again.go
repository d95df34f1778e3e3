package repoindex

import (
	"bytes"
	"io"

	"golang.org/x/crypto/blake2b"
)

// TextID identifies the exact bytes of a paragraph. It is never stored, and so can be their BLAKE2b:
// without special instructions, SHA-256 takes three times as long.
type TextID [blake2b.Size256]byte

// Recall returns the entry that [Release.ReadAgain] has found in the same text before, or false.
// The entry requires only what the limits of an index count: names, versions, Architecture, File
// and SHA256.
type Recall func(TextID) (Entry, bool)

// ReadAgain is [Release.Read] for a caller that keeps the entries of an earlier index. It sets
// Entry.Text, and does not parse a paragraph that recall knows. All digests and limits are checked.
func (r *Release) ReadAgain(open func(File) (io.ReadCloser, error), mayMiss func(name string) bool, recall Recall, each func(Entry) error) error {
	return r.read(open, mayMiss, each, recall.readPackages)
}

func (recall Recall) readPackages(list string, r io.Reader, each func(Entry) error) error {
	s := newScanner(r, maxParagraph)
	for {
		e, line, err := recall.next(s)
		if line == 0 || err != nil {
			return err
		}
		if err := pass(e, list, line, each); err != nil {
			return err
		}
	}
}

// next returns the next entry and the number of its first line, which is 0 after the last one.
func (recall Recall) next(s *scanner) (e Entry, line int, err error) {
	var id TextID
	if text, lines := s.peek(); text != nil {
		id = blake2b.Sum256(text)
		if e, known := recall(id); known {
			e.Text = id
			line = s.line + 1
			s.line += lines
			s.total += len(text)
			_, err := s.r.Discard(len(text))
			return e, line, err
		}
	}
	p, err := s.next()
	if p == nil {
		return Entry{}, 0, err
	}
	e, err = p.withRelations()
	e.Text = id
	return e, p.fields[0].line, err
}

// peek returns all that [scanner.next] would read, and its number of lines, if that text means the
// same at any place of any list: it begins with a field, and ends with its only empty line. It
// returns nil for other text, and for a paragraph that is not in the buffer as a whole.
func (s *scanner) peek() (text []byte, lines int) {
	text, _ = s.r.Peek(min(s.r.Buffered(), MaxList-s.total)) // reads nothing, so it cannot fail
	if len(text) == 0 || isBlank(rune(text[0])) {
		return nil, 0
	}
	for at := 0; at < len(text) && text[at] != '\r'; lines++ {
		length := bytes.IndexByte(text[at:], '\n')
		if length < 0 {
			break
		}
		if at += length + 1; length == 0 {
			return text[:at], lines + 1
		}
	}
	return nil, 0
}
