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
	"github.com/reprosign/reprosign/attest/repoindex/internal/compression"
)

// MaxDatabase is the size limit of a pacman database in bytes after decompression, without
// its file lists. A package takes about 3 KB.
const MaxDatabase = 256 << 20

// Limits of the members of a database, which is a tar archive. Arch Linux has 600 MB of
// file lists, and up to 300,000 files in a package.
const (
	maxDesc = 1 << 20 // bytes of a member other than a file list
	// maxFileList limits the bytes of one file list.
	maxFileList = 256 << 20
	// maxFileLists limits the bytes of all file lists.
	maxFileLists = 2 << 30
	maxLine      = 512 << 10 // bytes, pacman's own limit
	maxLines     = 2 << 20   // of a member
	// maxAllLines limits the lines of all members that are parsed.
	maxAllLines = 32 << 20
)

// ReadPacman calls visit for every entry of a pacman database, NAME.db or NAME.files, and stops
// at the first error. The database may be compressed in any way that repo-add offers, except
// with lrzip. Do not use the entries before ReadPacman returns nil.
func ReadPacman(database io.Reader, visit func(Entry) error) error {
	return SearchPacman(database, nil, visit)
}

// SearchPacman is like [ReadPacman], but calls visit only for selected packages. It calls
// wanted with each package's name, and skips the package if the result is false. That is
// faster, because pacman takes the name from the package's directory, so the fields of a
// skipped package need no parsing. If wanted is nil, all packages are selected.
func SearchPacman(database io.Reader, wanted func(name string) bool, visit func(Entry) error) error {
	return SearchPacmanSigned(database, wanted, func(e Entry, _ string) error { return visit(e) })
}

// SearchPacmanSigned is like [SearchPacman], but also passes each package's base64
// signature from its entry. The signature is empty if the entry has none.
func SearchPacmanSigned(database io.Reader, wanted func(name string) bool, visit func(e Entry, signature string) error) error {
	if err := readPacman(database, wanted, visit); err != nil {
		return fmt.Errorf("pacman database: %w", err)
	}
	return nil
}

// databaseReader reads the members of a database. The members that describe one package are in a
// directory NAME-VERSION, and follow one another.
type databaseReader struct {
	archive tarReader
	content *bufio.Reader // of the current member
	wanted  func(string) bool
	visit   func(e Entry, signature string) error

	current *description
	names   map[string]bool // of all packages so far
	tally   indexTally

	descBytes, fileListBytes int64 // bytes so far, of the members that are not file lists and of the file lists
	lines                    int   // so far, of all members
}

func readPacman(database io.Reader, wanted func(string) bool, visit func(Entry, string) error) error {
	plain, err := compression.ByContent(database)
	if err != nil {
		return fmt.Errorf("unpacking: %w", err)
	}
	d := &databaseReader{
		archive: tarReader{r: plain},
		content: bufio.NewReaderSize(nil, maxLine),
		wanted:  wanted,
		visit:   visit,
		names:   make(map[string]bool),
	}
	for {
		m, err := d.archive.nextMember()
		if err != nil {
			return err
		}
		if m == nil {
			return d.finishPackage()
		}
		directory, file, _ := strings.Cut(m.name, "/")
		if err := d.countMember(file, m.size); err != nil {
			return fmt.Errorf("%.80q: %w", m.name, err)
		}
		if m.directory {
			continue // pacman ignores directories, and uses only the paths of the files
		}
		// A member in another directory completes the current package.
		if d.current != nil && d.current.directory != directory {
			if err := d.finishPackage(); err != nil {
				return err
			}
		}
		if err := d.readMember(directory, file); err != nil {
			return fmt.Errorf("%.80q: %w", m.name, err)
		}
	}
}

// countMember adds the size of a member to the totals, and checks the limits. It runs
// before the member is read, so that an oversized member is never unpacked.
func (d *databaseReader) countMember(file string, size int64) error {
	limit, sum := int64(maxDesc), &d.descBytes
	if file == "files" {
		limit, sum = maxFileList, &d.fileListBytes
	}
	*sum += size
	switch {
	case size > limit:
		return malformed("member has more than %d bytes", limit)
	case d.descBytes+d.archive.headers > MaxDatabase:
		return malformed("database has more than %d bytes without its file lists", MaxDatabase)
	case d.fileListBytes > maxFileLists:
		return malformed("database has more than %d bytes of file lists", int64(maxFileLists))
	}
	return nil
}

// readMember reads a member into the description of its package.
func (d *databaseReader) readMember(directory, file string) error {
	if file == "" || strings.Contains(file, "/") {
		return malformed("member is not directly in a directory NAME-VERSION")
	}
	if d.current == nil {
		if err := d.beginPackage(directory); err != nil {
			return err
		}
	}
	if file != "desc" && file != "depends" && file != "files" {
		return nil // pacman ignores other members
	}
	if !d.isWanted(d.current) {
		return nil
	}
	d.content.Reset(&d.archive)
	lines, err := d.current.readFields(file, d.content)
	if err != nil {
		return err
	}
	d.lines += lines
	if d.lines > maxAllLines {
		return malformed("database has more than %d lines", maxAllLines)
	}
	return nil
}

// beginPackage starts the description of the package in a directory.
func (d *databaseReader) beginPackage(directory string) error {
	described, err := newDescription(directory)
	if err != nil {
		return malformed("%w", err)
	}
	if d.names[described.name] {
		return malformed("package has two entries, which pacman would mix")
	}
	d.names[described.name] = true
	d.current = described
	return nil
}

func (d *databaseReader) isWanted(p *description) bool { return d.wanted == nil || d.wanted(p.name) }

// finishPackage passes the package whose members were read last to the caller, if there is such a package.
func (d *databaseReader) finishPackage() error {
	described := d.current
	d.current = nil
	if described == nil || !d.isWanted(described) {
		return nil
	}
	if err := d.passPackage(described); err != nil {
		return fmt.Errorf("%.85q: %w", described.directory+"/desc", err)
	}
	return nil
}

// passPackage counts the entry of a package, and calls visit for it.
func (d *databaseReader) passPackage(described *description) error {
	e, err := described.toEntry()
	if err != nil {
		return err
	}
	if err := d.tally.addEntry(e); err != nil {
		return err
	}
	return d.visit(e, described.fields["%PGPSIG%"])
}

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
