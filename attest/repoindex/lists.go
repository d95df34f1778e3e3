package repoindex

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"

	"golang.org/x/crypto/blake2b"

	"github.com/reprosign/reprosign/attest/repoindex/internal/ahead"
	"github.com/reprosign/reprosign/attest/repoindex/internal/compression"
)

// Limits of package lists, in bytes after decompression.
const (
	// MaxList is the size limit of one list. Debian's largest has 50 MB.
	MaxList = 256 << 20
	// MaxLists is the size limit of all lists together. Debian's lists take 470 MB.
	MaxLists = 4 << 30
)

// ErrMissing must be wrapped by the error of an open function, see [Release.Read], if a file
// does not exist.
var ErrMissing = errors.New("no such file in the repository")

// List is one of apt's lists of packages: a file named Packages, and the same list in
// compressed files. Each of these files is a form of the list, and clients may read any of
// them.
type List struct {
	File
	Packed []File // in the order of [Endings]
}

// forms returns the files that hold the list: the uncompressed file first, then the
// compressed files.
func (l List) forms() []File { return append([]File{l.File}, l.Packed...) }

// listOf returns the name of the list that a file contains, such as Packages for Packages.xz. It
// returns "" if the file is not a list.
func listOf(file string) string {
	base := file[strings.LastIndexByte(file, '/')+1:]
	ending, named := strings.CutPrefix(base, "Packages")
	if !named {
		return ""
	}
	// No client reads a file with another ending, such as Packages.old.
	if ending != "" && !slices.Contains(compression.Endings[:], ending) {
		return ""
	}
	return strings.TrimSuffix(file, ending)
}

// listsOf finds the lists of packages among the files that a Release file names. lines[i]
// is the line number of files[i], for errors.
func listsOf(files []File, lines []int) ([]List, error) {
	named := make(map[string]File, len(files))
	for _, f := range files {
		named[f.Name] = f
	}
	var lists []List
	var total int64
	for i, f := range files {
		name := listOf(f.Name)
		if name == "" {
			continue
		}
		if _, found := named[name]; !found {
			return nil, fmt.Errorf("line %d: %s is named without the uncompressed list, so apt would not read it", lines[i], f.Name)
		}
		if f.Size > MaxList {
			return nil, fmt.Errorf("line %d: list has more than %d bytes", lines[i], MaxList)
		}
		if f.Name != name {
			continue // a compressed form is added together with its uncompressed list
		}
		total += f.Size
		if total > MaxLists {
			return nil, fmt.Errorf("line %d: more than %d bytes in all lists", lines[i], int64(MaxLists))
		}
		l := List{File: f}
		for _, ending := range compression.Endings {
			if p, found := named[name+ending]; found {
				l.Packed = append(l.Packed, p)
			}
		}
		lists = append(lists, l)
	}
	return lists, nil
}

// Read calls visit for every entry of every list, and stops at the first error. Do not use
// the entries before Read returns nil, because a list's digest is verified only after its
// last entry.
//
// open opens a file of the repository. If the file does not exist, its error must wrap
// [ErrMissing]. All compressed files of a list must exist and have the same content, since
// clients do not compare them. The uncompressed file may be missing if a compressed file
// exists.
//
// mayMiss reports whether the named file may be missing in spite of these rules. Clients
// might then read a list that nobody has checked. A nil mayMiss allows no exceptions.
func (r *Release) Read(open func(File) (io.ReadCloser, error), mayMiss func(name string) bool, visit func(Entry) error) error {
	return r.readLists(mayMiss, visit, func(i int, mayMiss func(string) bool, tally *indexTally, visit func(Entry) error) error {
		l := r.Lists[i]
		return l.readAllForms(open, mayMiss, func(text io.Reader) error { return readPackages(l.Name, text, nil, checkedBy(tally.addEntry, visit)) })
	})
}

// listReader calls visit for the entries of the list at position i of [Release.Lists]. It
// first counts each entry in tally, which enforces the limits of the whole index.
type listReader func(i int, mayMiss func(name string) bool, tally *indexTally, visit func(Entry) error) error

// checkedBy returns a function that passes an entry to visit, unless check returns an error.
func checkedBy(check, visit func(Entry) error) func(Entry) error {
	return func(e Entry) error {
		if err := check(e); err != nil {
			return err
		}
		return visit(e)
	}
}

// readLists calls read for each list in turn, with one tally for the whole index. It
// implements [Release.Read] and [Release.ReadAgain].
func (r *Release) readLists(mayMiss func(string) bool, visit func(Entry) error, read listReader) error {
	tally := newTally(r.Lists)
	if mayMiss == nil {
		mayMiss = func(string) bool { return false }
	}
	for i, l := range r.Lists {
		if err := read(i, mayMiss, &tally, visit); err != nil {
			return fmt.Errorf("list %s: %w", l.Name, err)
		}
	}
	return nil
}

// Needed returns the files to fetch for [Release.Read]: all compressed lists, and each
// uncompressed list that has no compressed form. It omits empty files, and files for which
// mayMiss returns true. mayMiss must not be nil.
func (r *Release) Needed(mayMiss func(name string) bool) []File {
	var needed []File
	for _, l := range r.Lists {
		forms := l.Packed
		if len(forms) == 0 {
			forms = []File{l.File}
		}
		for _, f := range forms {
			if f.Size > 0 && !mayMiss(f.Name) {
				needed = append(needed, f)
			}
		}
	}
	return needed
}

// ReadList calls visit for every entry of one list, and stops at the first error. r is the
// file f, which may be compressed. Do not use the entries before ReadList returns nil.
//
// This is enough for a caller that looks for packages and compares their digests. A signer must
// call [Release.Read], since clients may read another form of the list.
func ReadList(f File, r io.Reader, visit func(Entry) error) error {
	return SearchList(f, r, nil, visit)
}

// SearchList is like [ReadList], but calls visit only for selected packages. It calls
// wanted with each package's name in lower case, and skips the package if the result is
// false. That is faster, because it checks only the syntax of the skipped entries. If
// wanted is nil, all packages are selected.
func SearchList(f File, r io.Reader, wanted func(name string) bool, visit func(Entry) error) error {
	source := newCheckedReader(r, f)
	plain, err := Unpack(f.Name, source)
	if err != nil {
		return err
	}
	defer plain.Close()
	if err := readPackages(f.Name, plain, wanted, visit); err != nil {
		return fmt.Errorf("list %s: %w", f.Name, err)
	}
	if err := readToEnd(source); err != nil {
		return fmt.Errorf("list %s: %w", f.Name, err)
	}
	return nil
}

// readAllForms checks each form of the list that exists, and calls parse for the first. The
// other forms need no parsing, because [List.readForm] checks that they unpack to the same
// bytes.
func (l List) readAllForms(open func(File) (io.ReadCloser, error), mayMiss func(string) bool, parse func(io.Reader) error) error {
	// consume parses the first form that exists, and is then replaced by readToEnd.
	// ahead.Read only adds read-ahead in another goroutine.
	consume := func(r io.Reader) error { return ahead.Read(r, l.Size, parse) }
	found := false
	for _, form := range l.forms() {
		file, err := open(form)
		if errors.Is(err, ErrMissing) {
			// The uncompressed form may be missing: Debian's own archive names it, but
			// does not serve it. A compressed form may be missing only if mayMiss allows
			// it.
			if form.Name == l.Name || mayMiss(form.Name) {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("opening %s: %w", form.Name, err)
		}
		if err := l.readForm(form, file, consume); err != nil {
			return err
		}
		found = true
		consume = readToEnd
	}
	if !found && !mayMiss(l.Name) {
		return fmt.Errorf("%w: neither the list nor a compressed form of it", ErrMissing)
	}
	return nil
}

// readForm passes the unpacked list to consume. It fails if the file, or the list in it, has
// another size or digest than the Release file gives.
func (l List) readForm(form File, file io.ReadCloser, consume func(io.Reader) error) error {
	defer file.Close()
	source := newCheckedReader(file, form)
	if form.Name == l.Name {
		return consume(source)
	}
	plain, err := compression.ByEnding(strings.TrimPrefix(form.Name, l.Name), source)
	if err != nil {
		return fmt.Errorf("unpacking %s: %w", form.Name, err)
	}
	checkAndConsume := func(plain io.Reader) error { return consume(newCheckedReader(plain, l.File)) }
	if err := ahead.Read(plain, l.Size, checkAndConsume); err != nil {
		return fmt.Errorf("unpacking %s: %w", form.Name, err)
	}
	// A decoder may stop before the end of the file, but source compares the digest only at the end.
	return readToEnd(source)
}

// readToEnd reads and discards the rest of r, so that a [checkedReader] compares its digests.
func readToEnd(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// checkedReader reads a file, and returns [io.EOF] only if the file has the size and the
// digests that apt's Release file gives for it. It never returns more bytes than that size.
type checkedReader struct {
	r    io.Reader
	file File
	// left is the number of bytes that are still expected.
	left int64

	sha256, sha512 hash.Hash
}

func newCheckedReader(r io.Reader, f File) *checkedReader {
	c := &checkedReader{r: r, file: f, left: f.Size, sha256: sha256.New()}
	if !f.SHA512.IsZero() {
		c.sha512 = sha512.New()
	}
	return c
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.left -= int64(n)
	if c.left < 0 {
		return 0, fmt.Errorf("file %s has more than the %d bytes given in the Release file", c.file.Name, c.file.Size)
	}
	c.sha256.Write(p[:n])
	if c.sha512 != nil {
		c.sha512.Write(p[:n])
	}
	if err == io.EOF && !c.matchesFile() { //nolint:errorlint // readers do not wrap io.EOF
		err = fmt.Errorf("file %s has another size or digest than given in the Release file", c.file.Name)
	}
	return n, err
}

// matchesFile reports whether the bytes read so far have the size and the digests of the file.
func (c *checkedReader) matchesFile() bool {
	if c.left != 0 {
		return false
	}
	if [sha256.Size]byte(c.sha256.Sum(nil)) != c.file.SHA256 {
		return false
	}
	return c.sha512 == nil || [sha512.Size]byte(c.sha512.Sum(nil)) == c.file.SHA512
}

// Endings returns the file extensions of the compressed lists that apt reads, ordered from
// the fastest to decompress to the slowest.
func Endings() []string { return slices.Clone(compression.Endings[:]) }

// Unpack returns the decompressed content of r, a list of packages or sources. The
// extension of name selects the compression format; a name without an extension is not
// compressed. Closing the result does not close r. Unpack verifies no digests.
func Unpack(name string, r io.Reader) (io.ReadCloser, error) {
	dot := strings.LastIndexByte(name, '.')
	if dot <= strings.LastIndexByte(name, '/') {
		return io.NopCloser(r), nil
	}
	plain, err := compression.ByEnding(name[dot:], r)
	if err != nil {
		return nil, malformed("unpacking %s: %w", name, err)
	}
	return io.NopCloser(plain), nil
}

// UnpackDatabase returns the tar archive of a pacman database, which may be compressed.
// Unlike [ReadPacman], it does not limit the size.
func UnpackDatabase(database io.Reader) (io.Reader, error) {
	plain, err := compression.ByContent(database)
	if err != nil {
		return nil, malformed("unpacking: %w", err)
	}
	return plain, nil
}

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

// maxRepeatedList is the size in bytes of the largest list whose entries are kept in memory
// for reuse with an identical next list.
const maxRepeatedList = 8 << 20

// cachingReader reads the lists for [Release.ReadAgain]. A repository of mostly
// architecture-independent packages has the same list for many architectures, so the reader
// keeps the entries of a small list, and reuses them if the next list is identical.
type cachingReader struct {
	lists  []List
	open   func(File) (io.ReadCloser, error)
	recall Recall

	// If isKept is true, the next list to be read is identical to the list that was read
	// last, and kept holds the entries of that list.
	kept   []entryAt
	isKept bool
}

type entryAt struct {
	entry Entry
	line  int
}

// readList is the [listReader] of [Release.ReadAgain]. It must be called for each list in
// order, and not after an error.
func (r *cachingReader) readList(i int, mayMiss func(string) bool, tally *indexTally, visit func(Entry) error) error {
	l := r.lists[i]
	isRepeatedNext := i+1 < len(r.lists) && l.hasDigestsOf(r.lists[i+1])
	// This list equals the previous one, so replay its entries. addEntry has already
	// accepted them, so they are only counted.
	if r.isKept {
		r.isKept = isRepeatedNext
		return r.replayKept(l.Name, checkedBy(tally.count, visit))
	}
	visit = checkedBy(tally.addEntry, visit)
	// Read this list, and keep its entries if the next list is the same and they fit in
	// memory. Do not keep them if one of its files may be missing. Such a file may go
	// unchecked, so it cannot substitute for the same file of the next list.
	mayBeMissing := func(f File) bool { return mayMiss(f.Name) }
	r.isKept = isRepeatedNext && l.Size <= maxRepeatedList && !slices.ContainsFunc(l.forms(), mayBeMissing)
	r.kept = nil
	keepAndPass := func(e Entry, line int) error {
		if r.isKept {
			r.kept = append(r.kept, entryAt{e, line})
		}
		return passEntry(e, l.Name, line, visit)
	}
	return l.readAllForms(r.open, mayMiss, func(text io.Reader) error { return r.recall.readPackages(text, keepAndPass) })
}

func (r *cachingReader) replayKept(list string, visit func(Entry) error) error {
	for _, k := range r.kept {
		if err := passEntry(k.entry, list, k.line, visit); err != nil {
			return err
		}
	}
	return nil
}

// hasDigestsOf reports whether two lists come in the same compression formats, with the
// same size and digests in each.
func (l List) hasDigestsOf(other List) bool {
	return slices.EqualFunc(l.forms(), other.forms(), func(a, b File) bool {
		a.Name = strings.TrimPrefix(a.Name, l.Name)
		b.Name = strings.TrimPrefix(b.Name, other.Name)
		return a == b
	})
}
