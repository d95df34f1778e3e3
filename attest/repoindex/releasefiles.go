package repoindex

import (
	"bytes"
	"fmt"
	"strings"
)

// releaseFiles collects the files of a Release file. apt puts the sections of digests
// together: it knows a file that any section names, with the size that the first one gives. So
// SHA256 must name all lists, and the others must say nothing else.
type releaseFiles struct {
	files  []File
	lines  []int          // of the files
	places map[string]int // in files, by name
}

// filesOf returns the files that have a SHA-256 and a plain path, and their lines.
func filesOf(p *Paragraph) (files []File, lines []int, err error) {
	all := releaseFiles{places: make(map[string]int)}
	for _, section := range []string{"SHA256", "SHA512", "SHA1", "MD5Sum"} {
		f := p.find(section)
		digests := make(map[string]string) // by name
		number := f.line
		for line := range bytes.Lines(p.text[f.begin:f.end]) {
			if words := strings.FieldsFunc(string(line), isBlank); len(words) > 0 {
				if err := all.add(section, words, number, digests); err != nil {
					return nil, nil, fmt.Errorf("line %d: %w", number, err)
				}
			}
			number++
		}
	}
	return all.files, all.lines, nil
}

// add records the words of a line. digests holds the digests from earlier lines of the same section.
func (r *releaseFiles) add(section string, words []string, line int, digests map[string]string) error {
	if len(words) != 3 { // apt reads on over the end of a line
		return fmt.Errorf("%.80q is not digest, size and name", strings.Join(words, " "))
	}
	digest, name := words[0], words[2]
	size, err := number([]byte(words[1]))
	if err != nil {
		return fmt.Errorf("size %w", err)
	}
	if len(name) > maxPath {
		return fmt.Errorf("path has more than %d bytes", maxPath)
	}
	place, known := r.places[name]
	if earlier, repeated := digests[name]; repeated && earlier != digest || known && r.files[place].Size != size {
		return fmt.Errorf("file %.80q is named with two different digests or sizes", name)
	}
	digests[name] = digest
	if odd := checkPath(name); odd != nil || !known && section != "SHA256" {
		switch {
		case listOf(name) == "":
			return nil // it says nothing about packages
		case odd != nil:
			return fmt.Errorf("list without a plain path: %w", odd)
		default:
			return fmt.Errorf("list %.80s is in %s and not in SHA256", name, section)
		}
	}
	if !known {
		place, r.places[name] = len(r.files), len(r.files)
		r.files, r.lines = append(r.files, File{Name: name, Size: size}), append(r.lines, line)
	}
	switch section {
	case "SHA256":
		return r.files[place].SHA256.UnmarshalText([]byte(digest))
	case "SHA512":
		return r.files[place].SHA512.UnmarshalText([]byte(digest))
	default:
		return nil
	}
}
