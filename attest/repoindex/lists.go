package repoindex

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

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
