package lookalike

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Limits of the search for a pacman database.
const (
	maxLayers   = 3        // nested compressions; an rpm package has two
	maxUnpacked = 64 << 30 // bytes, of all layers and attempts together
	// headSize is the number of bytes used to detect the format. libarchive searches for an
	// archive in the first 512 KiB of a program.
	headSize = 1 << 20
)

// fileNameField is the field without which pacman cannot fetch a package of a database.
const fileNameField = "%FILENAME%"

// checkPacman rejects a file that pacman could use as a repository database, because a
// signature on the file would also be valid for it as an index. It also rejects a file that
// cannot be checked, and applies checkRepomd, the same check for rpm's index, to each
// [layer].
//
// pacman opens a database with libarchive, which accepts many archive formats and nested
// compressions. A file can match several formats at once, so checkPacman tries all of them
// instead of predicting libarchive's choice.
func checkPacman(s *search, r io.ReaderAt, size int64) error {
	file := func(use func(*bufio.Reader) error) error {
		return use(s.buffer(io.NewSectionReader(r, 0, size)))
	}
	err := s.checkLayer(file, 0)
	if err == nil && endsLikeZip(r, size) {
		err = s.checkZip(file)
	}
	// An *Error is a finding. Any other error means that the file could not be checked,
	// which rejects it too.
	if _, refused := errors.AsType[*Error](err); err == nil || refused {
		return err
	}
	return &Error{
		"pacman might read it as a database, and it cannot be checked: " + err.Error(),
		"publish it as tar or zip, compressed with gzip, bzip2, xz or zstd, or put it into such an archive",
	}
}

// A layer is the content of a file, or the result of decompressing it one or more times.
// Calling a layer opens a new reader at its beginning, passes the reader to the callback,
// and returns the callback's error or an error from opening.
type layer func(use func(*bufio.Reader) error) error

// search holds the state for checking the layers of one file.
type search struct {
	ctx    context.Context
	budget int64 // bytes that may still be read

	// checkHead is an additional check of the beginning of each layer.
	checkHead func([]byte) error
}

// checkLayer rejects l if it is a pacman database or a repomd.xml, and recurses into its
// compressed content. depth is the number of compressions already removed.
func (s *search) checkLayer(l layer, depth int) error {
	var head []byte
	if err := l(func(r *bufio.Reader) error {
		var err error
		head, err = io.ReadAll(io.LimitReader(r, headSize))
		return err
	}); err != nil {
		return err
	}
	if err := s.checkHead(head); err != nil {
		return err
	}
	if err := checkRepomd(l, head); err != nil {
		return err
	}
	if name := unsupportedFormat(head); name != "" {
		return fmt.Errorf("it is in the format %s", name)
	}
	for _, read := range s.formats(head) {
		if err := read(l); err != nil {
			return err
		}
	}
	for _, unpack := range compressions(head) {
		if depth == maxLayers {
			return fmt.Errorf("it is compressed more than %d times", maxLayers)
		}
		inner := func(use func(*bufio.Reader) error) error {
			return l(func(packed *bufio.Reader) error {
				r, err := unpack(packed)
				if err != nil {
					return err
				}
				return use(s.buffer(r))
			})
		}
		if err := s.checkLayer(inner, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// buffer returns a buffered reader for r that charges the bytes it reads to s.budget.
func (s *search) buffer(r io.Reader) *bufio.Reader {
	return bufio.NewReaderSize(readFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		if spent := s.spend(n); spent != nil {
			return 0, spent
		}
		return n, err
	}), 64<<10)
}

// spend deducts n bytes from the budget. It fails if the budget is exhausted or the context
// is done.
func (s *search) spend(n int) error {
	s.budget -= int64(n)
	if s.budget < 0 {
		return fmt.Errorf("it unpacks to more than %d GiB", maxUnpacked>>30)
	}
	return s.ctx.Err()
}

type readFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// namesPackage reports whether pacman could parse the first element of a member's path as
// NAME-VERSION-RELEASE. pacman rejects the whole database if any member other than a
// directory has another path, so callers can stop at such a member.
func namesPackage(member string) bool {
	top, _, _ := strings.Cut(member, "/")
	return top == "" || strings.Count(top, "-") >= 2 // pacman reads out of bounds for an empty name, and so might accept it
}

// isDatabaseEntry reports whether pacman would read a package's fields from the member with
// this path.
func isDatabaseEntry(member string) bool {
	dir, base := path.Split(member)
	return namesPackage(member) && dir != "" && (base == "desc" || base == "depends" || base == "files")
}

// checkEntry rejects a database entry (see [isDatabaseEntry]) whose content contains
// fileNameField.
func checkEntry(member string, content io.Reader) error {
	found, err := contains(content, fileNameField)
	if found {
		return &Error{
			fmt.Sprintf("pacman would read it as a database: its member %.80q has the field %s", member, fileNameField),
			"rename that member, or give the top directory a name with at most one hyphen",
		}
	}
	return err
}

// checkRest is the fallback for an archive whose members this package cannot delimit. It
// rejects the archive if the rest of r contains fileNameField or any of markers. A marker
// indicates a feature with which libarchive could assemble that field from other bytes.
// what names the archive type in the error.
func checkRest(r io.Reader, what string, markers ...string) error {
	found, err := contains(r, append(markers, fileNameField)...)
	if found {
		return fmt.Errorf("it is %s that may have the field %s", what, fileNameField)
	}
	return err
}

// contains reads r until it finds one of texts, and reports whether it did. No text may be
// longer than overlap+1 bytes.
func contains(r io.Reader, texts ...string) (bool, error) {
	const overlap = 16
	buffer := make([]byte, 0, 32<<10)
	for {
		n, err := r.Read(buffer[len(buffer):cap(buffer)])
		buffer = buffer[:len(buffer)+n]
		for _, text := range texts {
			if bytes.Contains(buffer, []byte(text)) {
				return true, nil
			}
		}
		if err != nil {
			return false, ignoreEOF(err)
		}
		buffer = append(buffer[:0], buffer[max(0, len(buffer)-overlap):]...)
	}
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
