package importer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// maxLine is the longest line of a list of package URLs, and of the state file, in bytes.
const maxLine = 4096

// eachURL calls visit with the package URL of each line of a list. A comment begins with a # at
// the start of a line or after a space; elsewhere a # is part of the URL.
func eachURL(list io.Reader, visit func(url string) error) error {
	lines := bufio.NewScanner(list)
	lines.Buffer(nil, maxLine)
	lines.Split(scanLines)
	number := 1
	for ; lines.Scan(); number++ {
		// Lists that were joined with cat have a byte order mark in the middle.
		words := strings.FieldsFunc(lines.Text(), func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
		var err error
		switch {
		case strings.ContainsRune(lines.Text(), 0):
			err = failure.Usagef("it has a zero byte, as text in UTF-16 has; save the list as UTF-8")
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
		case len(words) > 1 && !strings.HasPrefix(words[1], "#"):
			err = failure.Usagef("%q follows %q; expected one package URL on each line, and perhaps a # comment", words[1], words[0])
		default:
			err = visit(words[0])
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return failure.Usagef("line %d has more than %d bytes; expected one package URL on each line", number, maxLine)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("reading package URLs: %w", err)
	}
	return nil
}

// scanLines is [bufio.ScanLines], but a carriage return alone ends a line too. Otherwise a comment
// would hide the rest of such a list.
func scanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if at := bytes.IndexAny(data, "\r\n"); at >= 0 && data[at] == '\r' && at+1 < len(data) && data[at+1] != '\n' {
		return at + 1, data[:at], nil
	}
	return bufio.ScanLines(data, atEOF)
}
