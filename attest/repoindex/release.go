package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// MaxRelease is the size limit of a Release file in bytes. Debian's has 150 KB.
const MaxRelease = 4 << 20

// Release holds the contents of a Release file. Fields that the file does not have are empty
// or zero.
type Release struct {
	Origin, Label, Suite, Codename string

	Date       time.Time // UTC
	ValidUntil time.Time

	Architectures, Components []string

	Files []File // all files that it names
	Lists []List // the package lists among them
}

// File is a file that a Release file names.
type File struct {
	Name   string // path relative to the directory of the Release file
	Size   int64  // bytes
	SHA256 attest.Digest
	SHA512 attest.Digest512 // zero if it has none
}

// ParseRelease reads a Release file. For an InRelease file, pass the text inside. Errors wrap
// [ErrMalformed].
func ParseRelease(text []byte) (*Release, error) {
	r, err := parseRelease(text)
	if err != nil {
		return nil, malformed("Release: %w", err)
	}
	return r, nil
}

func parseRelease(text []byte) (*Release, error) {
	if len(text) > MaxRelease {
		return nil, fmt.Errorf("%d bytes, at most %d allowed", len(text), MaxRelease)
	}
	// The signature in InRelease does not cover them.
	if bytes.Contains(text, []byte(" \n")) || bytes.Contains(text, []byte("\t\n")) {
		return nil, errors.New("a line ends in a blank")
	}
	// A second paragraph would begin with an empty line, which is no field.
	fields, err := fieldsOf(text, nil)
	if err != nil {
		return nil, err
	}
	r := new(Release)
	var date, until, architectures, components string
	for _, line := range []struct {
		name string
		to   *string
	}{
		{"Origin", &r.Origin},
		{"Label", &r.Label},
		{"Suite", &r.Suite},
		{"Codename", &r.Codename},
		{"Date", &date},
		{"Valid-Until", &until},
		{"Architectures", &architectures},
		{"Components", &components},
	} {
		if f, found := find(fields, line.name); found {
			value, err := f.text(line.name)
			if err != nil {
				return nil, fmt.Errorf("field %s: %w", line.name, err)
			}
			*line.to = string(value)
		}
	}
	if r.Date, err = parseTime(date); err != nil {
		return nil, fmt.Errorf("field Date: %w", err)
	}
	if until != "" {
		if r.ValidUntil, err = parseTime(until); err != nil {
			return nil, fmt.Errorf("field Valid-Until: %w", err)
		}
	}
	r.Architectures, r.Components = strings.Fields(architectures), strings.Fields(components)
	if r.Files, err = filesOf(fields); err != nil {
		return nil, err
	}
	r.Lists, err = listsOf(r.Files)
	return r, err
}

// filesOf reads the sections of digests. apt puts them together: it knows a file
// that any section names, with the size that the first one gives. So SHA256
// names them all, and the others say nothing else.
func filesOf(fields []field) ([]File, error) {
	var files []File
	places := make(map[string]int) // in files
	for _, section := range []string{"SHA256", "SHA512", "SHA1", "MD5Sum"} {
		f, found := find(fields, section)
		if !found {
			continue
		}
		lines, isSection := bytes.CutPrefix(f.value, []byte("\n"))
		if string(f.name) != section || !isSection && len(f.value) > 0 {
			return nil, fmt.Errorf("field %s: it must be named %s and list digests", f.name, section)
		}
		seen := make(map[string]bool)
		for line := range bytes.Lines(lines) {
			file, digest, err := parseFile(bytes.TrimSuffix(line, []byte("\n")))
			if err != nil {
				return nil, fmt.Errorf("field %s: %w", section, err)
			}
			place, known := places[file.Name]
			switch {
			case seen[file.Name]:
				return nil, fmt.Errorf("field %s: file %s is listed twice", section, file.Name)
			case section == "SHA256":
				err = file.SHA256.UnmarshalText(digest)
				places[file.Name] = len(files)
				files = append(files, file)
			case !known || files[place].Size != file.Size:
				return nil, fmt.Errorf("field %s: file %s with this size is not in SHA256", section, file.Name)
			case section == "SHA512":
				err = files[place].SHA512.UnmarshalText(digest)
			}
			if err != nil {
				return nil, fmt.Errorf("field %s: file %s: %w", section, file.Name, err)
			}
			seen[file.Name] = true
		}
	}
	return files, nil
}

// parseFile reads " digest size name". Only spaces part them: apt reads over the
// end of a line where one is missing.
func parseFile(line []byte) (file File, digest []byte, err error) {
	words := bytes.FieldsFunc(line, func(r rune) bool { return r == ' ' })
	if len(words) != 3 {
		return File{}, nil, fmt.Errorf("line %q is not digest, size and name", clip(line))
	}
	if file.Size, err = number(words[1]); err != nil {
		return File{}, nil, err
	}
	file.Name, err = path(words[2])
	return file, words[0], err
}
