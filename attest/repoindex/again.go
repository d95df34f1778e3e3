package repoindex

import (
	"bytes"
	"io"

	"golang.org/x/crypto/blake2b"
)

// TextID is the BLAKE2b hash of the exact bytes of a paragraph, the text of one entry in a
// package list. It serves as a cache key. SHA-256 would take three times as long on a
// processor without special instructions. No program persists a TextID, so the hash
// function can be changed.
type TextID [blake2b.Size256]byte

// Recall looks up a paragraph in the caller's cache. It returns the entry that
// [Release.ReadAgain] parsed from the same text earlier, or false. ReadAgain itself needs
// only the entry's names, versions, Architecture, File and SHA256.
type Recall func(TextID) (Entry, bool)

// ReadAgain is like [Release.Read], but faster for a caller that caches the entries of an
// earlier index. It sets Entry.Text to the cache key of each entry that can be cached. It
// looks up each such paragraph by calling recall, and parses it only on a miss.
//
// If a list's files have the same digests as those of the preceding list, ReadAgain may
// pass that list's entries again without opening the files. It still checks the limits,
// and the digests of the files that it opens.
func (r *Release) ReadAgain(open func(File) (io.ReadCloser, error), mayMiss func(name string) bool, recall Recall, visit func(Entry) error) error {
	reader := &cachingReader{lists: r.Lists, open: open, recall: recall}
	return r.readLists(mayMiss, visit, reader.readList)
}

// readPackages calls visit for every entry of the uncompressed list r, using cached entries
// where it can. line is the number of the entry's first line.
func (recall Recall) readPackages(r io.Reader, visit func(e Entry, line int) error) error {
	s := newScanner(r, maxParagraph)
	for {
		e, line, err := recall.nextEntry(s)
		if err != nil {
			return err
		}
		if line == 0 {
			return nil
		}
		if err := visit(e, line); err != nil {
			return err
		}
	}
}

// nextEntry returns the next entry and the number of its first line. After the last entry, the number is 0.
func (recall Recall) nextEntry(s *scanner) (e Entry, line int, err error) {
	var id TextID // stays zero if the paragraph cannot be cached
	if text, lines := s.peekParagraph(); text != nil {
		id = blake2b.Sum256(text)
		if e, known := recall(id); known {
			e.Text = id
			// The scanner skips the paragraph, but must count it for its limits and line numbers.
			line = s.line + 1
			s.line += lines
			s.total += len(text)
			_, err := s.r.Discard(len(text))
			return e, line, err
		}
	}
	// The cache does not have the paragraph. p is nil after an error, and at the end.
	p, err := s.nextParagraph()
	if p == nil {
		return Entry{}, 0, err
	}
	e, err = p.entryWithRelations()
	e.Text = id
	return e, p.fields[0].line, err
}

// peekParagraph returns the text that [scanner.nextParagraph] would read next, and its
// number of lines, without consuming it.
//
// The text serves as a cache key, so it must have the same meaning at any position in any
// list. That holds if it begins with a field and ends with its only empty line.
// peekParagraph returns nil for any other text, and for a paragraph that is only partly
// buffered.
func (s *scanner) peekParagraph() (text []byte, lines int) {
	text, _ = s.r.Peek(min(s.r.Buffered(), MaxList-s.total)) // reads nothing, so it cannot fail
	if len(text) == 0 || isBlank(rune(text[0])) {
		return nil, 0
	}
	// A line that begins with a carriage return can be an empty line too, so the search gives up there.
	for at := 0; at < len(text) && text[at] != '\r'; lines++ {
		length := bytes.IndexByte(text[at:], '\n')
		if length < 0 {
			break
		}
		at += length + 1
		if length == 0 {
			return text[:at], lines + 1
		}
	}
	return nil, 0
}
