package apt

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// An excerpt is a copy of a package list (a Packages file) without the entries that a
// search does not need. maxExcerpt is its size limit in bytes, which has room for about
// 10,000 of Debian's entries.
const maxExcerpt = 8 << 20

var errNoExcerpt = errors.New("the list must be read as a whole")

// readExcerpt is [excerptOf] for a stored list.
func readExcerpt(x *installcheck.Index, l installcheck.List, wanted func(name string) bool) (excerpt []byte, err error) {
	err = readList(x, l, func(list io.Reader) error {
		excerpt, err = excerptOf(list, wanted)
		return err
	})
	return excerpt, err
}

// excerptOf returns list without the entries whose first line names a package that is not
// wanted. It is much faster than the parser in package repoindex, but validates nothing. So
// the excerpt is only guaranteed to contain all wanted entries if that parser accepts the
// whole list.
func excerptOf(list io.Reader, wanted func(name string) bool) ([]byte, error) {
	entries := bufio.NewScanner(list)
	entries.Buffer(make([]byte, 128<<10), maxExcerpt)
	entries.Split(splitAfterEmptyLine)
	var excerpt []byte
	for entries.Scan() {
		entry := bytes.TrimLeft(entries.Bytes(), "\n")
		// A line with only a carriage return also ends an entry, so this text may hold several entries.
		if bytes.IndexByte(entry, '\r') >= 0 {
			return nil, errNoExcerpt
		}
		firstLine, _, _ := bytes.Cut(entry, []byte("\n"))
		name, isNamed := bytes.CutPrefix(firstLine, []byte("Package:"))
		if isNamed && !wanted(strings.ToLower(string(bytes.Trim(name, " \t\v\f")))) {
			continue
		}
		if len(excerpt)+len(entry) > maxExcerpt {
			return nil, errNoExcerpt
		}
		excerpt = append(excerpt, entry...)
	}
	return excerpt, entries.Err()
}

// splitAfterEmptyLine is a [bufio.SplitFunc] that returns each entry together with the
// empty line that ends it.
func splitAfterEmptyLine(data []byte, atEnd bool) (advance int, token []byte, _ error) {
	const emptyLine = "\n\n"
	if i := bytes.Index(data, []byte(emptyLine)); i >= 0 {
		end := i + len(emptyLine)
		return end, data[:end], nil
	}
	if atEnd && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}
