// Package checksums writes the list of a release's checksums, and checks the lists that
// builds write (docs/spec/git-backend.md, "Lists of checksums"). A signature over a list
// vouches for every file in it.
//
// Rebuilders of all versions must agree on which files are lists. Changing that requires a
// new version of the Git back-end's built-in rules, which a recipe selects with its
// parameter "rules".
package checksums

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"path"
	"regexp"
	"strings"
)

const (
	// MaxLine is the number of bytes of each line that are parsed. No path is that long.
	MaxLine = 8 << 10
	// textProbe is the number of leading bytes that are searched for a NUL byte to detect a
	// binary file.
	textProbe = 8 << 10
	// commitSize is the size of a Git commit's SHA-1 id, in bytes.
	commitSize = 20
)

// Entry is a line that a program such as sha256sum would check.
type Entry struct {
	Line   int    // counted from 1
	Name   string // without directories; empty if the line names no file
	Digest []byte // nil for a tagged line that is too long to parse
}

const (
	// Parts of the regular expressions below. sha256sum starts a line with a backslash if
	// it has escaped the file name.
	algorithmName = `(md5|sha\d+|b2)(sum)?`
	tagStart      = `\A\\?(?:MD5|SHA|BLAKE|SM3|RMD|RIPEMD)[\w/-]* *\(`
	digestText    = `([A-Za-z0-9+/]+=*)`
)

var (
	// listName matches names such as SHA256SUMS and checksums.txt, and digestName matches
	// the ending of hello.tar.gz.sha256.
	listName   = regexp.MustCompile(`(?i)(sums|checksum|` + algorithmName + `)(.*\.txt)?\z`)
	digestName = regexp.MustCompile(`(?i)\.` + algorithmName + `(\.txt)?\z`)

	// A tagged line has the form "SHA256 (NAME) = DIGEST". An untagged line has the form
	// "DIGEST NAME", or is a bare digest.
	taggedStart = regexp.MustCompile(tagStart)
	tagged      = regexp.MustCompile(tagStart + `(.*)\) *= *` + digestText + `(?:\x00[^)]*)?\z`)
	untagged    = regexp.MustCompile(`\A\\?` + digestText + `( [ *]?|\z)`)
)

// IsListName reports whether name is usual for a file of checksums, such as SHA256SUMS or hello.tar.gz.sha256.
func IsListName(name string) bool { return listName.MatchString(name) }

// Entries yields the entries in r, the content of the file called name, in constant memory.
// Like sha256sum -c, it skips all other lines. A binary file has no entries, unless it is
// named like a list. All errors come from reading r.
func Entries(name string, r io.Reader) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		p := parser{hasListName: IsListName(name), allowBareDigest: digestName.MatchString(name)}
		reader := bufio.NewReaderSize(r, textProbe)
		head, err := reader.Peek(textProbe)
		if err != nil && !errors.Is(err, io.EOF) {
			yield(Entry{}, err)
			return
		}
		if !p.hasListName && bytes.Contains(head, []byte{0}) {
			return // binary files may embed checksums of unrelated files
		}
		var line []byte
		for number := 1; ; number++ {
			line, err = readLine(reader, line[:0])
			if err != nil && !errors.Is(err, io.EOF) {
				yield(Entry{}, err)
				return
			}
			e, ok := p.parse(string(line))
			e.Line = number
			// Stop if the caller does, or after the last line: err can only be io.EOF here.
			if ok && !yield(e, nil) || err != nil {
				return
			}
		}
	}
}

// readLine appends up to MaxLine bytes of the next line to line. It collapses a run of
// blanks to at most two spaces, so that padding cannot push an entry beyond the limit.
func readLine(reader *bufio.Reader, line []byte) ([]byte, error) {
	for {
		c, err := reader.ReadByte()
		if err != nil || c == '\n' {
			return line, err
		}
		if c == '\t' {
			c = ' '
		}
		if len(line) < MaxLine && (c != ' ' || !bytes.HasSuffix(line, []byte("  "))) {
			line = append(line, c)
		}
	}
}

// parser reads the lines of one file.
type parser struct {
	hasListName     bool // the file is named like a checksum list
	allowBareDigest bool // the name is like FILE.sha256, which may hold only a digest
}

// parse reports whether line is an entry, and returns it without its line number. An
// untagged line must look more clearly like an entry if the file is not named like a list.
func (p parser) parse(line string) (Entry, bool) {
	tooLong := len(line) == MaxLine
	line = strings.Trim(line, " \r\ufeff")
	if tooLong && taggedStart.MatchString(line) {
		// The digest was cut off. Return an entry that matches no file, so that the list
		// fails.
		return Entry{}, true
	}
	if m := tagged.FindStringSubmatch(line); m != nil {
		return entryOf(m[1], m[2])
	}
	m := untagged.FindStringSubmatch(line)
	if m == nil {
		return Entry{}, false
	}
	file := line[len(m[0]):]
	e, ok := entryOf(file, m[1])
	switch isHex := len(m[1]) == hex.EncodedLen(len(e.Digest)); {
	// The line is a bare digest.
	case file == "":
		return e, ok && p.allowBareDigest
	case p.hasListName:
		return e, ok
	// m[2] is the separator. sha256sum writes two characters there, so one space suggests
	// other text.
	case m[2] == " " && (len(e.Digest) <= commitSize || strings.Contains(e.Name, " ")):
		return e, false // a line of git log, or of a .changes file
	default:
		return e, isHex && algorithms[len(e.Digest)] != nil
	}
}

// entryOf builds an Entry from a file name and a digest. It reports false unless digest is
// valid hexadecimal or base64 of a plausible length.
func entryOf(file, digest string) (Entry, bool) {
	var e Entry
	file, _, _ = strings.Cut(file, "\x00")
	// "-" and "stdin" stand for standard input, and name no file.
	if file != "" && file != "-" && file != "stdin" {
		e.Name = path.Base(file)
	}
	var err error
	e.Digest, err = hex.DecodeString(digest)
	if err == nil {
		const shortest, longest = 16, 64 // b2sum --length gives all sizes between
		return e, len(e.Digest) >= shortest && len(e.Digest) <= longest
	}
	e.Digest, err = base64.StdEncoding.DecodeString(digest)
	return e, err == nil && algorithms[len(e.Digest)] != nil
}
