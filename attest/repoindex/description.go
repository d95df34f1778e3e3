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

// fieldKind says how pacman reads a field of a database.
type fieldKind int

const (
	// unknownField is ignored line by line before pacman 6.1, and since then up to an empty line.
	unknownField fieldKind = iota
	listField              // lines up to an empty one
	lineField              // one line
	entryField             // one line that goes into the Entry
)

// pacmanFields are the fields that some version of pacman knows. One that not all of them know
// counts as a list, so that it must end with an empty line.
var pacmanFields = map[string]fieldKind{
	"%NAME%": entryField, "%VERSION%": entryField, "%ARCH%": entryField, "%BASE%": entryField,
	"%FILENAME%": entryField, "%CSIZE%": entryField, "%SHA256SUM%": entryField,
	"%DESC%": lineField, "%URL%": lineField, "%BUILDDATE%": lineField, "%PACKAGER%": lineField, "%ISIZE%": lineField, "%PGPSIG%": lineField,
	"%MD5SUM%": listField, "%GROUPS%": listField, "%LICENSE%": listField, "%REPLACES%": listField, "%DEPENDS%": listField,
	"%OPTDEPENDS%": listField, "%MAKEDEPENDS%": listField, "%CHECKDEPENDS%": listField, "%CONFLICTS%": listField,
	"%PROVIDES%": listField, "%FILES%": listField, "%DATA%": listField, "%DELTAS%": listField,
}

// description is what the members of one directory say about a package. pacman reads the same
// fields from desc, depends and files, and the last one wins.
type description struct {
	directory, name, version string

	members map[string]bool
	fields  map[string]string // only %PGPSIG% and the fields of kind entryField have a value here
	lists   relations.Pacman
}

// newDescription takes name and version from the directory, as pacman does: the last two
// hyphens part name, version and release.
func newDescription(directory string) (*description, error) {
	release := max(strings.LastIndexByte(directory, '-'), 0)
	version := strings.LastIndexByte(directory[:release], '-')
	if version <= 0 {
		return nil, errors.New("member is not directly in a directory NAME-VERSION")
	}
	d := &description{directory: directory, name: directory[:version], version: directory[version+1:], members: map[string]bool{}, fields: map[string]string{}}
	if len(d.name) > maxWord || len(d.version) > maxWord {
		return nil, fmt.Errorf("name or version has more than %d bytes", maxWord)
	}
	return d, nil
}

// read reads a member, and returns the number of its lines.
func (d *description) read(member string, content *bufio.Reader) (lines int, err error) {
	if d.members[member] {
		return 0, malformed("package has two entries, which pacman would mix")
	}
	d.members[member] = true
	state := memberState{description: d, member: member}
	for lines = 1; ; lines++ {
		line, err := content.ReadSlice('\n')
		last := err == io.EOF
		switch {
		case err != nil && !last && !errors.Is(err, bufio.ErrBufferFull):
			return lines, err
		case err != nil && !last || lines > maxLines:
			return lines, malformed("line %d: member has more than %d lines, or a line has more than %d bytes", lines, maxLines, maxLine)
		}
		// Like pacman, this takes the end of the member for the end of one more line.
		if err := state.add(bytes.TrimSuffix(line, []byte("\n"))); err != nil {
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

// memberState is where in a member the reading is.
type memberState struct {
	*description

	member string
	field  string // whose value comes next; empty between fields
	kind   fieldKind
}

func (s *memberState) add(line []byte) error {
	if bytes.IndexByte(line, 0) >= 0 {
		return errors.New("NUL within the line")
	}
	if s.field == "" {
		return s.begin(line)
	}
	// A reader that does not know the field would take it for the next one.
	if len(line) > 0 && line[0] == '%' && pacmanFields[string(line)] != unknownField {
		return fmt.Errorf("%s within %s could be read as another field", line, s.field)
	}
	if s.kind == entryField {
		if err := s.set(s.field, string(line)); err != nil {
			return err
		}
	}
	if s.field == "%PGPSIG%" {
		s.fields[s.field] = string(line)
	}
	if s.kind == listField && s.member != "files" { // which has only paths, and millions of them
		s.lists.AddListed(s.field, line)
	}
	if len(line) == 0 || s.kind == lineField || s.kind == entryField {
		s.field = ""
	}
	return nil
}

// begin takes a line between fields.
func (s *memberState) begin(line []byte) error {
	if len(line) == 0 {
		return nil
	}
	if len(line) < 3 || len(line) > maxFieldName || line[0] != '%' || line[len(line)-1] != '%' || !isFieldName(line) {
		return fmt.Errorf("%.80q is not a field", line)
	}
	s.field = string(line)
	s.kind = pacmanFields[s.field]
	if s.member == "files" && s.field != "%FILES%" || s.member == "depends" && s.kind == entryField {
		return fmt.Errorf("field %s belongs in desc, not in %s", s.field, s.member)
	}
	if _, repeated := s.fields[s.field]; repeated {
		return fmt.Errorf("field %s is given twice", s.field)
	}
	if len(s.fields) == maxFields {
		return fmt.Errorf("package has more than %d fields", maxFields)
	}
	s.fields[s.field] = ""
	return nil
}

// set takes the value of a field that goes into the entry.
func (d *description) set(field, value string) error {
	limit := maxWord
	if field == "%FILENAME%" {
		limit = maxPath
	}
	switch {
	case len(value) > limit:
		return fmt.Errorf("field %s has more than %d bytes", field, limit)
	case field == "%NAME%" && value != d.name, field == "%VERSION%" && value != d.version:
		return fmt.Errorf("%s %.80q does not match the name of the directory", field, value)
	case field == "%FILENAME%" && (strings.HasPrefix(value, ".") || strings.Contains(value, "/")):
		return fmt.Errorf("file name %.80q has a slash or begins with a dot, which pacman refuses", value)
	}
	d.fields[field] = value
	return nil
}

func (d *description) entry() (Entry, error) {
	e := Entry{
		Name: d.name, Version: d.version, Architecture: d.fields["%ARCH%"], File: d.fields["%FILENAME%"],
		Source: cmp.Or(d.fields["%BASE%"], d.name), SourceVersion: d.version,
	}
	_, e.HasSignature = d.fields["%PGPSIG%"]
	_, listed := d.fields["%FILES%"]
	e.HasFileList = listed || d.members["files"]
	e.irregular("name", pacmanName.check(e.Name))
	e.irregular("version", pacmanVersion.check(e.Version))
	e.irregular("architecture", architecture.check(e.Architecture))
	e.irregular("file name", checkPath(e.File))
	e.irregular("source", pacmanName.check(e.Source))
	e.setSize([]byte(d.fields["%CSIZE%"]))
	if err := e.setSHA256([]byte(d.fields["%SHA256SUM%"])); err != nil {
		return Entry{}, malformed("%w", err)
	}
	e.Relations = string(d.lists.Text(e.SHA256, e.Name, e.Version, e.Architecture))
	return e, nil
}
