package repoindex

import (
	"bytes"
	"fmt"
	"slices"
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

	// ByHash is true if lists can also be fetched by their digests (Acquire-By-Hash).
	ByHash bool
	// AllInEveryList is true if each architecture's list also contains the
	// architecture-independent packages (No-Support-for-Architecture-all).
	AllInEveryList bool
	// NotAutomatic is true if apt installs the release's packages only when no other
	// version is suitable. ButAutomaticUpgrades ranks these packages above those of other
	// NotAutomatic releases.
	NotAutomatic, ButAutomaticUpgrades bool

	Files []File // the files that the Release file names with a SHA-256 and a plain path
	Lists []List // the package lists among Files
}

// IsOf reports whether this Release file fits a directory below dists, such as trixie,
// stable or buster/updates. It does if Codename or Suite equals directory, or Codename
// equals its first element.
func (r *Release) IsOf(directory string) bool {
	name, _, _ := strings.Cut(directory, "/")
	return r.Codename == directory || r.Suite == directory || r.Codename == name
}

// File is a file that a Release file names.
type File struct {
	Name   string // path relative to the directory of the Release file
	Size   int64  // bytes
	SHA256 attest.Digest
	SHA512 attest.Digest512 // zero if the Release file gives no SHA-512
}

// ParseRelease reads a Release file. For an InRelease file, pass the text inside. Errors
// wrap [ErrMalformed], and most name a line.
func ParseRelease(text []byte) (*Release, error) {
	p, err := scanRelease(text)
	if err != nil {
		return nil, fmt.Errorf("Release: %w", err)
	}
	r, err := releaseOf(p)
	if err != nil {
		return nil, fmt.Errorf("Release: %w", malformed("%w", err))
	}
	return r, nil
}

// scanRelease returns the only paragraph of a Release file. apt strips trailing whitespace
// from the lines of InRelease, but not of Release, so the fields must be the same with and
// without it.
func scanRelease(text []byte) (*Paragraph, error) {
	if len(text) > MaxRelease {
		return nil, malformed("file has more than %d bytes", MaxRelease)
	}
	// Reject control characters, because apt treats some of them as whitespace.
	isForbidden := func(r rune) bool { return isControl(r) && r != '\t' && r != '\n' && r != '\r' }
	if at := bytes.IndexFunc(text, isForbidden); at >= 0 {
		line := 1 + bytes.Count(text[:at], []byte("\n"))
		return nil, malformed("line %d: control character %q", line, text[at])
	}
	text = bytes.TrimRightFunc(text, isBlank)
	s := newScanner(bytes.NewReader(text), MaxRelease)
	p, err := s.nextParagraph()
	if err != nil {
		return nil, err
	}
	// Two blank lines before the first field form a paragraph without fields once their
	// whitespace is stripped.
	if p == nil || p.fields[0].line > 2 {
		return nil, s.malformed(1, "paragraph without fields, which apt refuses")
	}
	if s.total < len(text) {
		return nil, s.malformed(s.line, "text after an empty line, which apt ignores")
	}
	return p, nil
}

// maxReleaseValue bounds the value of a single-line field, in bytes. gpg truncates much
// longer lines when it verifies a signature.
const maxReleaseValue = 16 << 10

// releaseOf builds a [Release] from the paragraph of a Release file.
func releaseOf(p *Paragraph) (*Release, error) {
	isYes := func(field string) bool {
		return slices.Contains([]string{"yes", "true", "with", "on", "enable", "1"}, strings.ToLower(p.Get(field)))
	}
	r := &Release{
		ByHash:               isYes("Acquire-By-Hash"),
		NotAutomatic:         isYes("NotAutomatic"),
		ButAutomaticUpgrades: isYes("ButAutomaticUpgrades"),
		AllInEveryList:       slices.Contains(strings.Fields(p.Get("No-Support-for-Architecture-all")), "Packages"),
	}
	var architectures, components, date, until string
	values := map[string]*string{
		"origin": &r.Origin, "label": &r.Label, "suite": &r.Suite, "codename": &r.Codename,
		"architectures": &architectures, "components": &components, "date": &date, "valid-until": &until,
	}
	times := map[string]*time.Time{"date": &r.Date, "valid-until": &r.ValidUntil}
	for _, f := range p.fields {
		target := values[f.name]
		if target == nil {
			continue
		}
		value, err := p.oneLineValue(f, maxReleaseValue)
		if err != nil {
			return nil, err
		}
		*target = string(value)
		timeTarget := times[f.name]
		if timeTarget == nil || len(value) == 0 {
			continue
		}
		*timeTarget, err = parseTime(*target)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", f.line, err)
		}
	}
	if until != "" && r.ValidUntil.Unix() <= 0 {
		f := p.findField("Valid-Until")
		return nil, fmt.Errorf("line %d: %.80q is not a time after 1970 for apt, which ignores it", f.line, until)
	}
	if date == "" {
		return nil, fmt.Errorf("line %d: paragraph has no field Date", p.fields[0].line)
	}
	r.Architectures = strings.Fields(architectures)
	r.Components = strings.Fields(components)
	files, lines, err := filesOf(p)
	if err != nil {
		return nil, err
	}
	r.Files = files
	r.Lists, err = listsOf(files, lines)
	return r, err
}
