package apt

import (
	"bufio"
	"bytes"
	"crypto/sha512"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
)

// maxLine is the size limit of a line of a list, in bytes. apt gives up earlier.
const maxLine = 4 << 20

// file is an install whose content was read.
type file struct {
	install
	sha256 attest.Digest
}

// search returns the files that some lists have with their name, version and digest.
//
// Unlike package repoindex it refuses no list, because what apt accepts from other repositories
// must stay installable. A file that it misses is refused, so it ignores what it cannot read.
func search(lists []list, files []file) map[file]bool {
	byName := map[string][]file{}
	for _, f := range files {
		byName[f.name] = append(byName[f.name], f)
	}
	found := map[file]bool{}
	for _, l := range lists {
		if len(found) == len(files) {
			break
		}
		_ = l.read(func(r io.Reader) error {
			return skim(r, byName, func(e *skimmed) {
				for _, f := range byName[strings.ToLower(string(e.name))] {
					if e.describes(f) {
						found[f] = true
					}
				}
			})
		})
	}
	return found
}

// without returns the files that are not in a set.
func without(files []file, set map[file]bool) []file {
	return slices.DeleteFunc(slices.Clone(files), func(f file) bool { return set[f] })
}

// skimmed has the fields of an entry that tell its file.
type skimmed struct{ name, version, sha256, sha512 []byte }

// skim calls each at least for the entries of a list that have a wanted name. The entry is valid
// only during the call.
func skim(list io.Reader, wanted map[string][]file, each func(*skimmed)) error {
	var e skimmed
	lines := bufio.NewScanner(list)
	lines.Buffer(make([]byte, 64<<10), maxLine)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		advance, line, err := bufio.ScanLines(data, atEOF)
		// Debian's list has a million lines, so an entry of the usual form is passed over as one empty line.
		name, usual := bytes.CutPrefix(line, []byte("Package: "))
		if usual && wanted[strings.ToLower(string(bytes.TrimSpace(name)))] == nil {
			if end := bytes.Index(data, []byte("\n\n")); end >= 0 && bytes.IndexByte(data[:end], '\r') < 0 {
				return end + 2, data[:0], nil
			}
		}
		return advance, line, err
	})
	for lines.Scan() {
		if line := lines.Bytes(); len(line) > 0 {
			e.add(line)
			continue
		}
		each(&e)
		e = skimmed{e.name[:0], e.version[:0], e.sha256[:0], e.sha512[:0]}
	}
	each(&e)
	return lines.Err()
}

// add takes in a line. As in apt, the last of two fields counts.
func (e *skimmed) add(line []byte) {
	name, value, _ := bytes.Cut(line, []byte(":"))
	name = bytes.TrimRightFunc(name, unicode.IsSpace)
	is := func(field string) bool { return len(name) == len(field) && bytes.EqualFold(name, []byte(field)) }
	var to *[]byte
	switch {
	case is("Package"):
		to = &e.name
	case is("Version"):
		to = &e.version
	case is("SHA256"):
		to = &e.sha256
	case is("SHA512"):
		to = &e.sha512
	default:
		return
	}
	*to = append((*to)[:0], bytes.TrimSpace(value)...)
}

func (e *skimmed) describes(f file) bool {
	if string(e.version) != f.version {
		return false
	}
	if len(e.sha256) > 0 {
		return strings.EqualFold(string(e.sha256), hex.EncodeToString(f.sha256[:]))
	}
	sum, err := sha512Of(f.path)
	return err == nil && strings.EqualFold(string(e.sha512), sum)
}

func sha512Of(path string) (string, error) {
	content, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer content.Close()
	hash := sha512.New()
	_, err = io.Copy(hash, content)
	return hex.EncodeToString(hash.Sum(nil)), err
}
