package repoindex

import (
	"bufio"
	"fmt"
	"io"
	"strings"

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
