package repoindex

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest/internal/relations"
)

// fieldKind describes how pacman parses a field of a database.
type fieldKind int

const (
	// unknownField is a field that pacman does not know. Before version 6.1, pacman skips it line by
	// line. Later versions skip everything up to an empty line.
	unknownField fieldKind = iota
	listField              // lines up to an empty one
	lineField              // one line
	entryField             // one line that goes into the Entry
)

// pacmanFields are the fields that some version of pacman knows. A field that only some versions
// know counts as a list here, so that it must end with an empty line.
var pacmanFields = map[string]fieldKind{
	"%NAME%": entryField, "%VERSION%": entryField, "%ARCH%": entryField, "%BASE%": entryField,
	"%FILENAME%": entryField, "%CSIZE%": entryField, "%SHA256SUM%": entryField,
	"%DESC%": lineField, "%URL%": lineField, "%BUILDDATE%": lineField, "%PACKAGER%": lineField, "%ISIZE%": lineField, "%PGPSIG%": lineField,
	"%MD5SUM%": listField, "%GROUPS%": listField, "%LICENSE%": listField, "%REPLACES%": listField, "%DEPENDS%": listField,
	"%OPTDEPENDS%": listField, "%MAKEDEPENDS%": listField, "%CHECKDEPENDS%": listField, "%CONFLICTS%": listField,
	"%PROVIDES%": listField, "%FILES%": listField, "%DATA%": listField, "%DELTAS%": listField,
}

// description collects the fields of one package in a pacman database. The database is a
// tar archive with a directory for each package. The files in that directory (archive
// members) are desc, depends and files, and pacman parses all three in the same way.
type description struct {
	directory, name, version string

	// members holds the names of the members that have been read.
	members map[string]bool
	fields  map[string]string // only %PGPSIG% and the fields of kind entryField have a value here
	// lists collects the package's relations, such as its dependencies.
	lists relations.Pacman
}

// newDescription takes the name and the version from the directory, as pacman does. The last two
// hyphens separate the name, the version and the release.
func newDescription(directory string) (*description, error) {
	releaseHyphen := max(strings.LastIndexByte(directory, '-'), 0)
	versionHyphen := strings.LastIndexByte(directory[:releaseHyphen], '-')
	if versionHyphen <= 0 {
		return nil, errors.New("member is not directly in a directory NAME-VERSION")
	}
	d := &description{
		directory: directory,
		name:      directory[:versionHyphen],
		version:   directory[versionHyphen+1:],
		members:   map[string]bool{},
		fields:    map[string]string{},
	}
	if len(d.name) > maxWord || len(d.version) > maxWord {
		return nil, fmt.Errorf("name or version has more than %d bytes", maxWord)
	}
	return d, nil
}

// readFields reads the fields in a member, and returns the number of the member's lines.
func (d *description) readFields(member string, content *bufio.Reader) (lines int, err error) {
	if d.members[member] {
		return 0, malformed("package has two entries, which pacman would mix")
	}
	d.members[member] = true
	state := memberState{description: d, member: member}
	for lines = 1; ; lines++ {
		line, err := content.ReadSlice('\n')
		last := err == io.EOF
		tooLong := errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !last && !tooLong {
			return lines, err
		}
		if tooLong || lines > maxLines {
			return lines, malformed("line %d: member has more than %d lines, or a line has more than %d bytes", lines, maxLines, maxLine)
		}
		// Like pacman, treat the end of the member as the end of a final, possibly empty,
		// line.
		if err := state.addLine(bytes.TrimSuffix(line, []byte("\n"))); err != nil {
			return lines, malformed("line %d: %w", lines, err)
		}
		if last && state.field != "" {
			return lines, malformed("line %d: member ends within a field, which pacman refuses", lines)
		}
		if last {
			return lines, nil
		}
	}
}

// memberState is the parser's state within one member: the field that is being read.
type memberState struct {
	*description

	member string
	field  string // the field whose value comes next; empty between fields
	kind   fieldKind
}

// addLine reads a line, which begins a field or belongs to the value of the current field.
func (s *memberState) addLine(line []byte) error {
	if bytes.IndexByte(line, 0) >= 0 {
		return errors.New("NUL within the line")
	}
	if s.field == "" {
		return s.beginField(line)
	}
	// A version of pacman that does not know the current field would take such a line for the next field.
	if len(line) > 0 && line[0] == '%' && pacmanFields[string(line)] != unknownField {
		return fmt.Errorf("%s within %s could be read as another field", line, s.field)
	}
	if s.kind == entryField {
		if err := s.setEntryField(s.field, string(line)); err != nil {
			return err
		}
	}
	if s.field == "%PGPSIG%" {
		s.fields[s.field] = string(line)
	}
	// Skip the member "files": it has no relations, only paths, and a database has millions
	// of those.
	if s.kind == listField && s.member != "files" {
		s.lists.AddListed(s.field, line)
	}
	// An empty line ends any field, and a one-line field ends after its value.
	if len(line) == 0 || s.kind == lineField || s.kind == entryField {
		s.field = ""
	}
	return nil
}

// beginField reads a line between fields, which must be empty or name the next field.
func (s *memberState) beginField(line []byte) error {
	if len(line) == 0 {
		return nil
	}
	if !isPacmanFieldName(line) {
		return fmt.Errorf("%.80q is not a field", line)
	}
	s.field = string(line)
	s.kind = pacmanFields[s.field]
	// pacman accepts every field in all three members. It would therefore use a misplaced
	// field, which a program that reads only desc would miss.
	misplacedInFiles := s.member == "files" && s.field != "%FILES%"
	misplacedInDepends := s.member == "depends" && s.kind == entryField
	if misplacedInFiles || misplacedInDepends {
		return fmt.Errorf("field %s belongs in desc, not in %s", s.field, s.member)
	}
	if _, repeated := s.fields[s.field]; repeated {
		return fmt.Errorf("field %s is given twice", s.field)
	}
	if len(s.fields) == maxFields {
		return fmt.Errorf("package has more than %d fields", maxFields)
	}
	s.fields[s.field] = "" // marks the field as seen
	return nil
}

// isPacmanFieldName reports whether a line has the form %NAME%.
func isPacmanFieldName(line []byte) bool {
	if len(line) < 3 || len(line) > maxFieldName {
		return false
	}
	return line[0] == '%' && line[len(line)-1] == '%' && isFieldName(line)
}

// setEntryField checks and stores the value of a field that goes into the entry.
func (d *description) setEntryField(field, value string) error {
	limit := maxWord
	if field == "%FILENAME%" {
		limit = maxPath
	}
	switch {
	case len(value) > limit:
		return fmt.Errorf("field %s has more than %d bytes", field, limit)
	case field == "%NAME%" && value != d.name, field == "%VERSION%" && value != d.version:
		// pacman would only print an error, and use the name and the version from the directory.
		return fmt.Errorf("%s %.80q does not match the name of the directory", field, value)
	case field == "%FILENAME%" && (strings.HasPrefix(value, ".") || strings.Contains(value, "/")):
		return fmt.Errorf("file name %.80q has a slash or begins with a dot, which pacman refuses", value)
	}
	d.fields[field] = value
	return nil
}

// toEntry returns the entry of the package. The caller must have read all its members.
func (d *description) toEntry() (Entry, error) {
	e := Entry{
		Name: d.name, Version: d.version, Architecture: d.fields["%ARCH%"], File: d.fields["%FILENAME%"],
		Source: cmp.Or(d.fields["%BASE%"], d.name), SourceVersion: d.version,
	}
	_, e.HasSignature = d.fields["%PGPSIG%"]
	_, listed := d.fields["%FILES%"]
	e.HasFileList = listed || d.members["files"]
	e.markIrregular("name", pacmanName.checkWord(e.Name))
	e.markIrregular("version", pacmanVersion.checkWord(e.Version))
	e.markIrregular("architecture", architecture.checkWord(e.Architecture))
	e.markIrregular("file name", checkPath(e.File))
	e.markIrregular("source", pacmanName.checkWord(e.Source))
	e.setSize([]byte(d.fields["%CSIZE%"]))
	if err := e.setSHA256([]byte(d.fields["%SHA256SUM%"])); err != nil {
		return Entry{}, malformed("%w", err)
	}
	e.Relations = string(d.lists.Text(e.SHA256, e.Name, e.Version, e.Architecture))
	return e, nil
}
