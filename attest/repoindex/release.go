package repoindex

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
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

// These are the parts of the patterns in timeForms. apt looks only at the first three
// letters of the weekday, and ignores a fraction of a second. apt accepts only the zone
// UTC, but in several spellings.
const (
	weekdayPart = `^(?i:sun|mon|tue|wed|thu|fri|sat)`
	dayPart     = `0*(?P<day>\d\d?)`
	monthPart   = `(?P<month>[A-Za-z]{3,9})\.?`
	clockPart   = `(?P<hour>\d\d?):(?P<minute>\d\d?):(?P<second>\d\d?)(?:[.,]\d+)?`
	zonePart    = `(?:UTC|GMT|Z|[+-]?0+)$`
)

// timeForms are the forms that apt reads, with single spaces between the words.
var timeForms = [...]struct {
	pattern *regexp.Regexp
	century int // added to the year
}{
	// RFC 1123: Sun, 06 Nov 1994 08:49:37 GMT
	{regexp.MustCompile(weekdayPart + `, ` + dayPart + ` ?` + monthPart + ` (?P<year>\d{4}) ` + clockPart + ` ` + zonePart), 0},
	// asctime: Sun Nov 6 08:49:37 1994
	{regexp.MustCompile(weekdayPart + ` ` + monthPart + ` ` + dayPart + ` ` + clockPart + ` (?P<year>\d{4})$`), 0},
	// RFC 850: Sunday, 06-Nov-94 08:49:37 GMT
	{regexp.MustCompile(weekdayPart + `\S+, ` + dayPart + `-` + monthPart + `-(?P<year>\d{1,4}) ` + clockPart + ` ` + zonePart), 1900},
}

// parseTime parses a time in a Release file as apt does. It rejects values for which apt
// would have to guess, such as an unknown month or February 30.
func parseTime(text string) (time.Time, error) {
	spaced := strings.Join(strings.FieldsFunc(text, isBlank), " ")
	for _, form := range timeForms {
		match := form.pattern.FindStringSubmatch(spaced)
		if match == nil {
			continue
		}
		part := func(name string) int {
			n, _ := strconv.Atoi(match[form.pattern.SubexpIndex(name)]) // at most four digits
			return n
		}
		year := form.century + part("year")
		month := monthOf(match[form.pattern.SubexpIndex("month")])
		day, hour, minute, second := part("day"), part("hour"), part("minute"), part("second")

		// time.Date turns the 30th of February into a day in March, so a time exists only if its parts
		// come back unchanged. The seconds are added afterwards, because a leap second changes the minute.
		t := time.Date(year, month, day, hour, minute, 0, 0, time.UTC)
		const leapSecond = 60
		dayExists := t.Month() == month && t.Day() == day
		clockExists := t.Hour() == hour && t.Minute() == minute && second <= leapSecond
		if year >= 1900 && dayExists && clockExists {
			return t.Add(time.Duration(second) * time.Second), nil
		}
	}
	return time.Time{}, fmt.Errorf("%.80q is not a time in UTC like %q", text, "Fri, 02 Jan 2026 03:04:05 UTC")
}

// monthOf returns the month whose English name begins with text, or 0.
func monthOf(text string) time.Month {
	for month := time.January; month <= time.December; month++ {
		if name := month.String(); strings.EqualFold(text, name[:min(len(name), len(text))]) {
			return month
		}
	}
	return 0
}
