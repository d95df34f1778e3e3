package repoindex

import (
	"bytes"
	"fmt"
	"strings"
)

// releaseFiles collects the files that a Release file lists. A Release file has a section
// for each hash function, with one line per file. apt merges the sections: it knows every
// file that any section names, and takes its size from the first section. So the section
// SHA256 must name all package lists, and the other sections must not contradict it.
type releaseFiles struct {
	files       []File
	lines       []int          // the line on which each file is first named
	indexByName map[string]int // the index in files, by name
}

// filesOf returns the files that have a SHA-256 and a plain path (see [checkPath]), and
// their line numbers.
func filesOf(p *Paragraph) (files []File, lines []int, err error) {
	all := releaseFiles{indexByName: make(map[string]int)}
	// SHA256 comes first, because addLine compares the other sections with it.
	for _, section := range []string{"SHA256", "SHA512", "SHA1", "MD5Sum"} {
		f := p.findField(section)
		digests := make(map[string]string) // by name
		number := f.line
		for line := range bytes.Lines(p.text[f.begin:f.end]) {
			if words := strings.FieldsFunc(string(line), isBlank); len(words) > 0 {
				if err := all.addLine(section, words, number, digests); err != nil {
					return nil, nil, fmt.Errorf("line %d: %w", number, err)
				}
			}
			number++
		}
	}
	return all.files, all.lines, nil
}

// addLine records the words of a line. digests holds the digests from earlier lines of the same section.
func (r *releaseFiles) addLine(section string, words []string, line int, digests map[string]string) error {
	// apt ignores line breaks here, so with another number of words it would group them
	// differently than other programs.
	if len(words) != 3 {
		return fmt.Errorf("%.80q is not digest, size and name", strings.Join(words, " "))
	}
	digest, name := words[0], words[2]
	size, err := parseSize([]byte(words[1]))
	if err != nil {
		return fmt.Errorf("size %w", err)
	}
	if len(name) > maxPath {
		return fmt.Errorf("path has more than %d bytes", maxPath)
	}

	index, known := r.indexByName[name]
	earlier, repeated := digests[name]
	digestDiffers := repeated && earlier != digest
	sizeDiffers := known && r.files[index].Size != size
	if digestDiffers || sizeDiffers {
		return fmt.Errorf("file %.80q is named with two different digests or sizes", name)
	}
	digests[name] = digest

	// The signer can check a file only if the file has a plain path and a SHA-256. An
	// unchecked list could offer any package to clients, so it is an error. Other files
	// describe no packages, and are ignored.
	if err := checkPath(name); err != nil {
		if listOf(name) == "" {
			return nil
		}
		return fmt.Errorf("list without a plain path: %w", err)
	}
	if !known && section != "SHA256" {
		if listOf(name) == "" {
			return nil
		}
		return fmt.Errorf("list %.80s is in %s and not in SHA256", name, section)
	}

	if !known {
		index = len(r.files)
		r.indexByName[name] = index
		r.files = append(r.files, File{Name: name, Size: size})
		r.lines = append(r.lines, line)
	}
	switch section {
	case "SHA256":
		return r.files[index].SHA256.UnmarshalText([]byte(digest))
	case "SHA512":
		return r.files[index].SHA512.UnmarshalText([]byte(digest))
	default:
		return nil
	}
}
