package rpmindex

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// MaxPackages bounds the packages of one index.
const MaxPackages = 250_000

// Read calls open for the three package lists that repomd.xml names (primary, filelists and
// other), calls visit for every package, and stops at the first error. Every list has one
// line per package, in the same order, so Read reads them in lockstep. It verifies their
// digests only at the end, so the caller must not rely on the packages until Read has
// returned nil.
func (r *Repomd) Read(open func(repoindex.File) (io.ReadCloser, error), visit func(repoindex.Entry, Lines) error) error {
	var readers [len(lists)]*listReader
	for i, l := range r.Lists {
		file, err := open(l.File)
		if err != nil {
			return fmt.Errorf("list %s: %w", l.Name, err)
		}
		defer file.Close() //nolint:gocritic // All lists stay open until the end.
		readers[i], err = newListReader(file, l, lists[i])
		if err != nil {
			return fmt.Errorf("list %s: %w", l.Name, err)
		}
		if readers[i].packages != readers[0].packages {
			return malformed(errors.New("the lists have different numbers of packages"))
		}
	}
	if err := readPackages(readers, visit); err != nil {
		return err
	}
	for _, reader := range readers {
		if err := reader.finish(); err != nil {
			return fmt.Errorf("list %s: %w", reader.list.Name, err)
		}
	}
	return nil
}

func readPackages(readers [len(lists)]*listReader, visit func(repoindex.Entry, Lines) error) error {
	// The zero entry sorts before every package.
	var previous repoindex.Entry
	for number := range readers[0].packages {
		var lines Lines
		for i, reader := range readers {
			line, err := reader.nextLine()
			if err != nil {
				return fmt.Errorf("list %s: %w", reader.list.Name, err)
			}
			// Drop the line feed.
			lines[i] = line[:len(line)-1]
		}
		entry, err := lines.Entry()
		if err != nil {
			return malformed(fmt.Errorf("entry %d of the primary list: %w", number+1, err))
		}
		if err := checkOrder(previous, entry); err != nil {
			return malformed(err)
		}
		if err := visit(entry, lines); err != nil {
			return err
		}
		previous = entry
	}
	return nil
}

// CheckEntries applies the checks of [Repomd.Read] on the number, order and uniqueness of
// packages to entries. It saves the caller of [WriteLists] from unpacking its own lists to
// check them.
func CheckEntries(entries []repoindex.Entry) error {
	if len(entries) > MaxPackages {
		return errTooManyPackages
	}
	var previous repoindex.Entry
	for _, entry := range entries {
		if err := checkOrder(previous, entry); err != nil {
			return malformed(err)
		}
		previous = entry
	}
	return nil
}

var errTooManyPackages = malformed(fmt.Errorf("it has more than %d packages; split the repository", MaxPackages))

func checkOrder(previous, next repoindex.Entry) error {
	order := Compare(previous, next)
	if order == 0 {
		return fmt.Errorf("%s and %s have the same name, architecture and version", previous.File, next.File)
	}
	if order > 0 {
		return fmt.Errorf("%s is not in the place where reprosign publish lists it", next.File)
	}
	return nil
}

// listReader reads the lines of one gzip-compressed list, and verifies the list's digests.
type listReader struct {
	list     List
	form     listForm
	packages int // the number of packages that the list's head declares

	// packed hashes the compressed file, and unpacked its decompressed content.
	packed, unpacked *hashingReader
	compressed       *bufio.Reader // gzip does not read ahead here, so trailing data can be detected
	lines            *bufio.Scanner
}

var errNonCanonicalList = malformed(errors.New("it is not exactly as reprosign publish writes it"))

// newListReader returns a reader for the list l, whose compressed content is file. It reads
// and checks the head of the list.
func newListReader(file io.Reader, l List, form listForm) (*listReader, error) {
	r := &listReader{list: l, form: form, packed: newHashingReader(file, l.Size)}
	r.compressed = bufio.NewReader(r.packed)
	member, err := gzip.NewReader(r.compressed)
	if err != nil {
		return nil, r.classify(err)
	}
	member.Multistream(false) // Some clients would read a second member, and others would not.
	r.unpacked = newHashingReader(member, l.UnpackedSize)
	r.lines = bufio.NewScanner(r.unpacked)
	r.lines.Buffer(make([]byte, bufio.MaxScanTokenSize), MaxLine+len("\n"))
	r.lines.Split(splitAfterLine)

	// Read as many lines as a head has, extract the number of packages, and require exactly
	// the head that the writer produces for that number.
	var head strings.Builder
	for range strings.Count(form.head(0), "\n") {
		line, err := r.nextLine()
		if err != nil {
			return nil, err
		}
		head.WriteString(line)
	}
	_, count, _ := strings.Cut(head.String(), ` packages="`)
	r.packages, err = strconv.Atoi(strings.TrimSuffix(count, "\">\n"))
	if err != nil || r.packages < 0 || head.String() != form.head(r.packages) {
		return nil, errNonCanonicalList
	}
	if r.packages > MaxPackages {
		return nil, errTooManyPackages
	}
	return r, nil
}

// splitAfterLine is a [bufio.SplitFunc] that keeps the line feed, and fails if the last
// line has none.
func splitAfterLine(data []byte, isAtEnd bool) (int, []byte, error) {
	length := bytes.IndexByte(data, '\n') + 1
	if length > 0 {
		return length, data[:length], nil
	}
	if isAtEnd && len(data) > 0 {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return 0, nil, nil
}

func (r *listReader) nextLine() (string, error) {
	if r.lines.Scan() {
		return r.lines.Text(), nil
	}
	if err := r.lines.Err(); err != nil {
		return "", r.classify(err)
	}
	return "", errNonCanonicalList
}

// classify returns the underlying read error if the download has failed, which the caller
// may retry. Otherwise the list is damaged, and it returns err marked as malformed.
func (r *listReader) classify(err error) error {
	if r.packed.err != nil {
		return r.packed.err
	}
	return malformed(err)
}

// finish checks that only the closing tag follows the last package, and that the list has
// the sizes and digests that repomd.xml states.
func (r *listReader) finish() error {
	tail, err := r.nextLine()
	if err != nil {
		return err
	}
	// The closing tag is wrong, or a further line follows it.
	if tail != r.form.tail() || r.lines.Scan() {
		return errNonCanonicalList
	}
	if err := r.lines.Err(); err != nil {
		return r.classify(err)
	}
	if _, err := r.compressed.ReadByte(); !errors.Is(err, io.EOF) {
		return r.classify(errors.New("other data follow its first gzip member"))
	}
	if !r.packed.matches(r.list.SHA256, r.list.Size) || !r.unpacked.matches(r.list.UnpackedSHA256, r.list.UnpackedSize) {
		return malformed(errors.New("it has another size or digest than repomd.xml states"))
	}
	return nil
}

// hashingReader counts and hashes the bytes that it reads. It stops one byte after the
// expected size, which is enough to detect excess data.
type hashingReader struct {
	from   io.Reader
	size   int64
	digest hash.Hash
	err    error // the last read error other than io.EOF
}

func newHashingReader(from io.Reader, expected int64) *hashingReader {
	return &hashingReader{from: io.LimitReader(from, expected+1), digest: sha256.New()}
}

func (m *hashingReader) Read(p []byte) (int, error) {
	n, err := m.from.Read(p)
	m.size += int64(n)
	m.digest.Write(p[:n])
	if err != nil && !errors.Is(err, io.EOF) {
		m.err = err
	}
	return n, err
}

func (m *hashingReader) matches(digest attest.Digest, size int64) bool {
	return m.size == size && attest.Digest(m.digest.Sum(nil)) == digest
}
