package repoindex

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest/internal/relations"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// readPackages calls visit for the entries of the uncompressed Packages file r, whose name
// is list. If wanted is not nil, readPackages calls it with each package's name in lower
// case, and skips the entry if the result is false.
func readPackages(list string, r io.Reader, wanted func(string) bool, visit func(Entry) error) error {
	return ReadParagraphs(r, func(p *Paragraph) error {
		if wanted != nil && !wanted(strings.ToLower(p.Get("package"))) {
			return nil
		}
		e, err := p.entryWithRelations()
		if err != nil {
			return err
		}
		return passEntry(e, list, p.fields[0].line, visit)
	})
}

// passEntry sets e.List and calls visit for e. It adds the entry's line and name to an
// error.
func passEntry(e Entry, list string, line int, visit func(Entry) error) error {
	e.List = list
	if err := visit(e); err != nil {
		return fmt.Errorf("line %d, package %.80q: %w", line, e.Name, err)
	}
	return nil
}

// Entry returns the package that a paragraph of a Packages file describes, without List and
// Relations. Errors wrap [ErrMalformed] and name a line.
func (p *Paragraph) Entry() (Entry, error) {
	var name, version, architecture, source, file, size, sha256, sha512 []byte
	for _, f := range p.fields {
		var to *[]byte
		limit := maxWord
		switch f.name {
		case "package":
			to = &name
		case "version":
			to = &version
		case "architecture":
			to = &architecture
		case "source":
			to = &source
		case "filename":
			to, limit = &file, maxPath
		case "size":
			to = &size
		case "sha256":
			to = &sha256
		case "sha512":
			to = &sha512
		default:
			continue
		}
		var err error
		*to, err = p.oneLineValue(f, limit)
		if err != nil {
			return Entry{}, malformed("%w", err)
		}
	}
	if len(name) == 0 {
		return Entry{}, malformed("line %d: paragraph has no field Package", p.fields[0].line)
	}
	file = bytes.TrimPrefix(file, []byte("./")) // repositories without directories write ./name
	e := Entry{Name: string(name), Version: string(version), Architecture: string(architecture), File: string(file)}
	e.markDebianIrregularities()
	e.setSource(source)
	e.markAmbiguousName()
	e.setSize(size)
	e.setSHA512(sha512)
	if err := e.setSHA256(sha256); err != nil {
		return Entry{}, malformed("line %d: %w", p.fields[0].line, err)
	}
	return e, nil
}

// entryWithRelations is like [Paragraph.Entry], but also sets Relations.
func (p *Paragraph) entryWithRelations() (Entry, error) {
	e, err := p.Entry()
	if err != nil {
		return e, err
	}
	var fields relations.Deb
	for _, f := range p.fields {
		fields.Set(f.name, p.text[f.begin:f.end])
	}
	e.Relations = string(fields.Text(e.SHA256))
	return e, nil
}

// markDebianIrregularities marks the entry as irregular (see [Entry.Irregular]) if its
// name, version, architecture or file name is invalid. To match what apt would use, it then
// converts an irregular entry's name to lower case unless the name has a slash, and
// replaces a missing architecture with "none".
func (e *Entry) markDebianIrregularities() {
	e.markIrregular("name", underscoredName.checkWord(e.Name))
	e.markIrregular("version", debianVersion.checkWord(e.Version))
	e.markIrregular("architecture", architecture.checkWord(e.Architecture))
	e.markIrregular("file name", checkPath(e.File))
	if e.Irregular != "" && !strings.Contains(e.Name, "/") {
		e.Name = string(toLower([]byte(e.Name)))
	}
	if e.Architecture == "" {
		e.Architecture = "none"
	}
}

// markAmbiguousName marks the entry as irregular if its name or source has an underscore,
// and its file name could therefore be mistaken for that of another package.
func (e *Entry) markAmbiguousName() {
	p := pkgname.Package{
		Kind: "deb", Name: e.Name, Version: e.Version, Architecture: e.Architecture, Source: e.Source, SourceVersion: e.SourceVersion,
	}
	if p.HasUnderscore() {
		e.markIrregular("name or source has the character '_', so", p.CheckUnambiguous(path.Base(e.File)))
	}
}

// setSource reads the field Source, which is "name" or "name (version)". If the field leaves out the
// name or the version, the source has the name or the version of the package.
func (e *Entry) setSource(text []byte) {
	e.Source, e.SourceVersion = e.Name, e.Version
	if len(text) == 0 {
		return
	}
	name, rest, versioned := strings.Cut(string(text), " ")
	e.Source = name
	e.markIrregular("source", underscoredName.checkWord(name))
	if !versioned {
		return
	}
	version, opened := strings.CutPrefix(strings.TrimLeft(rest, " \t"), "(")
	version, closed := strings.CutSuffix(version, ")")
	if !opened || !closed {
		e.markIrregular("source", fmt.Errorf("%.80q is not name (version)", text))
		return
	}
	e.SourceVersion = version
	e.markIrregular("version of the source", debianVersion.checkWord(version))
}

// IrregularSource checks the name, the version and the directory in a paragraph of a
// Sources file. It returns the reason why one of them is invalid, or "", like
// [Entry.Irregular] for a package.
func (p *Paragraph) IrregularSource() string {
	var e Entry
	e.markIrregular("name", debianName.checkWord(p.Get("Package")))
	e.markIrregular("version", debianVersion.checkWord(p.Get("Version")))
	if directory := path.Clean(p.Get("Directory")); directory != "." {
		e.markIrregular("directory", checkPath(directory))
	}
	return e.Irregular
}

// Limits of a paragraph.
const (
	// maxParagraph is in bytes, and includes the empty lines before the paragraph. apt's
	// own limit lies between 1 and 2 MiB; Debian's longest paragraph has 76 KB.
	maxParagraph = 1 << 20
	maxFields    = 1024
	maxFieldName = 256 // bytes
)

// Paragraph is one entry of a list of packages or sources, as apt reads it.
type Paragraph struct {
	text   []byte // the lines of the fields, joined by line feeds
	fields []field
}

// field is a field of a paragraph.
type field struct {
	name       string // in lower case
	line       int    // number of its first line in the file
	begin, end int    // where its value is in the paragraph's text; it begins after the colon
}

// Get returns the value of the named field without surrounding whitespace, or "" if there
// is no such field. name is case-insensitive.
func (p *Paragraph) Get(name string) string {
	f := p.findField(name)
	return string(bytes.TrimFunc(p.text[f.begin:f.end], isBlank))
}

// findField returns the field with this name. If there is none, it returns a field without a value.
func (p *Paragraph) findField(name string) field {
	for _, f := range p.fields {
		if len(f.name) != len(name) {
			continue
		}
		if f.name == name || strings.EqualFold(f.name, name) {
			return f
		}
	}
	return field{}
}

// oneLineValue returns the value of a field that must have at most one line and limit bytes.
func (p *Paragraph) oneLineValue(f field, limit int) ([]byte, error) {
	value := p.text[f.begin:f.end]
	if bytes.IndexByte(value, '\n') >= 0 {
		return nil, fmt.Errorf("line %d: field %s continues on the next line", f.line, f.name)
	}
	value = bytes.TrimFunc(value, isBlank)
	if len(value) > limit {
		return nil, fmt.Errorf("line %d: field %s has more than %d bytes", f.line, f.name, limit)
	}
	return value, nil
}

// ReadParagraphs calls visit for every paragraph of an uncompressed list of packages or
// sources, and stops at the first error. A paragraph is valid only during the call. Errors
// about the list wrap [ErrMalformed] and name a line.
func ReadParagraphs(list io.Reader, visit func(*Paragraph) error) error {
	s := newScanner(list, maxParagraph)
	for {
		p, err := s.nextParagraph()
		if p == nil {
			return err
		}
		if err := visit(p); err != nil {
			return err
		}
	}
}

// scanner reads paragraphs. It rejects input that parsers are known to interpret
// differently:
//
//   - a repeated field, regardless of case: apt uses the last value, others the first;
//   - a comment or another line without a colon, which apt joins with the next line;
//   - a whitespace-only line between fields: apt continues the paragraph, others end it;
//   - NUL, and a carriage return within a line: some parsers end the line there.
type scanner struct {
	r     *bufio.Reader
	limit int // bytes of a paragraph

	line        int // number of the line that was read last
	size, total int // bytes read of this paragraph, and of the file
	paragraph   Paragraph
	names       map[string]*fieldName // keyed by each spelling seen, and by the lower-case name
}

// fieldName records the line on which a field last occurred, so that the scanner can detect
// a repeated field in constant time.
type fieldName struct {
	name string
	line int // where it was last seen
}

func newScanner(r io.Reader, limit int) *scanner {
	return &scanner{r: bufio.NewReaderSize(r, 64<<10), limit: limit, names: make(map[string]*fieldName)}
}

func (s *scanner) malformed(line int, format string, args ...any) error {
	return malformed("line %d: %w", line, fmt.Errorf(format, args...))
}

// nextParagraph returns the next paragraph, or nil after the last one.
func (s *scanner) nextParagraph() (*Paragraph, error) {
	p := &s.paragraph
	p.text = p.text[:0]
	p.fields = p.fields[:0]
	s.size = 0
	// A list with new field names in every paragraph must not fill the memory.
	if len(s.names) > maxFields {
		clear(s.names)
	}
	firstBlankLine := 0 // number of the first whitespace-only line since the last field, or 0
	for {
		begin := len(p.text)
		line, err := s.readLine()
		ended := err == io.EOF //nolint:errorlint // a wrapped io.EOF would be a failure
		if err != nil && !ended {
			return nil, err
		}
		empty := len(line) == 0 // also at the end of the file
		switch {
		case empty && len(p.fields) > 0:
			return p, nil
		case empty && firstBlankLine > 0:
			return nil, s.malformed(firstBlankLine, "paragraph without fields, which apt refuses")
		case ended:
			return nil, nil
		case empty && s.line > 1:
			// Further empty lines between paragraphs mean nothing.
		case empty || isLineOfBlanks(line):
			// For apt, an empty first line of the file begins a paragraph, as a
			// whitespace-only line does.
			p.text = p.text[:begin]
			if firstBlankLine == 0 {
				firstBlankLine = s.line
			}
		case firstBlankLine > 0 && len(p.fields) > 0:
			return nil, s.malformed(firstBlankLine, "line of blanks between fields")
		default:
			if err := s.addLine(line, begin); err != nil {
				return nil, s.malformed(s.line, "%w", err)
			}
			firstBlankLine = 0
		}
	}
}

// isLineOfBlanks reports whether line, which must not be empty, has only whitespace.
// Testing the first byte is a fast path.
func isLineOfBlanks(line []byte) bool {
	return isBlank(rune(line[0])) && len(bytes.TrimLeftFunc(line, isBlank)) == 0
}

// readLine appends the next line to the text of the paragraph, and returns the line. It removes the
// line feed at the end, and a carriage return before it.
func (s *scanner) readLine() ([]byte, error) {
	p := &s.paragraph
	begin := len(p.text)
	s.line++
	for {
		piece, err := s.r.ReadSlice('\n')
		s.size += len(piece)
		if s.size > s.limit {
			return nil, s.malformed(s.line, "paragraph has more than %d bytes, with the empty lines before it", s.limit)
		}
		s.total += len(piece)
		if s.total > MaxList {
			return nil, s.malformed(s.line, "list has more than %d bytes", MaxList)
		}
		p.text = append(p.text, piece...)
		if err == nil {
			break
		}
		if err == io.EOF && len(p.text) > begin {
			break // the last line needs no line feed
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return nil, err
		}
	}
	line := p.text[begin:]
	for _, end := range [...]byte{'\n', '\r'} {
		if n := len(line) - 1; n >= 0 && line[n] == end {
			line = line[:n]
		}
	}
	if bytes.IndexByte(line, '\r') >= 0 || bytes.IndexByte(line, 0) >= 0 {
		return nil, s.malformed(s.line, "NUL or carriage return within the line")
	}
	p.text = p.text[:begin+len(line)]
	return line, nil
}

// addLine begins a field with a line that is not blank, or continues the last field. The line is
// already at the end of the paragraph's text, where it starts at begin.
func (s *scanner) addLine(line []byte, begin int) error {
	p := &s.paragraph
	indented := line[0] == ' ' || line[0] == '\t'
	if len(p.fields) == 0 || !indented {
		colon := bytes.IndexByte(line, ':')
		known := s.lookUpName(line[:max(colon, 0)])
		if known == nil {
			return fmt.Errorf("%.80q is not a field", line)
		}
		if len(p.fields) == maxFields {
			return fmt.Errorf("paragraph has more than %d fields", maxFields)
		}
		// If the name was last seen on or after this paragraph's first line, the field is
		// repeated.
		if len(p.fields) > 0 && known.line >= p.fields[0].line {
			return fmt.Errorf("field %s is given twice, first on line %d", known.name, known.line)
		}
		known.line = s.line
		p.fields = append(p.fields, field{name: known.name, line: s.line, begin: begin + colon + 1})
	}
	p.fields[len(p.fields)-1].end = len(p.text)
	p.text = append(p.text, '\n')
	return nil
}

// lookUpName returns the field name for the text before a colon, or nil if that text is not a valid
// name. All spellings of a name give the same result.
func (s *scanner) lookUpName(spelled []byte) *fieldName {
	if known := s.names[string(spelled)]; known != nil {
		return known
	}
	spelled = bytes.TrimRightFunc(spelled, isBlank)
	if !isFieldName(spelled) {
		return nil
	}
	lower := strings.ToLower(string(spelled))
	if s.names[lower] == nil {
		s.names[lower] = &fieldName{name: lower}
	}
	s.names[string(spelled)] = s.names[lower]
	return s.names[lower]
}

// isFieldName reports whether name is valid for a field: 1 to maxFieldName printable ASCII
// characters without blanks, of which the first is neither # nor -.
func isFieldName(name []byte) bool {
	for _, c := range name {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	if len(name) == 0 || len(name) > maxFieldName {
		return false
	}
	// Some parsers treat such a line as a comment, or as an OpenPGP armor line.
	return name[0] != '#' && name[0] != '-'
}
