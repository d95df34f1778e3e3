package builddiff

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A mask matches a part of a line in diffoscope's output that may differ for a known
// reason, such as a date. That part is the first capture group of the pattern in part. If a
// removed and an added line are equal outside such parts, the masks explain their
// difference.
type mask struct {
	kind CauseKind      // empty for a part that only changes as a result of other differences
	line *regexp.Regexp // if not nil, the mask applies only to lines that match
	part *regexp.Regexp
}

const (
	month   = `(?:Jan(?:uary)?|Feb(?:ruary)?|Mar(?:ch)?|Apr(?:il)?|May|June?|July?|Aug(?:ust)?|Sep(?:tember)?|Oct(?:ober)?|Nov(?:ember)?|Dec(?:ember)?)`
	weekday = `(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? +)?`
	clock   = `\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z| ?[+-]\d\d:?\d\d| UTC| GMT)?`
	year    = `(?:19|20)\d\d`
)

// masks are applied in this order.
var masks = []mask{
	// Sizes: in a list of files, in a package's description and from zipinfo; and offsets of strings.
	{part: regexp.MustCompile(`\A[-a-zA-Z]{10} .*?( +\d+) (?:\d{4}-\d\d-\d\d \d\d:|[bBtT][-lxX] )`)},
	{part: regexp.MustCompile(`\A(?:Installed-Size: |size = |Zip file size: |\d+ files?, )(\d.*)`)},
	{part: regexp.MustCompile(`\A +(\[ *[0-9a-f]+\])  `)},
	{kind: CauseBuildID, part: regexp.MustCompile(`(?:Build ID: |\ABuild-Ids: |/\.build-id/|GO.BUILDID\s+description data: )([0-9a-f][0-9a-f /]*)`)},
	{kind: CauseDate, part: regexp.MustCompile(`\b(` + strings.Join([]string{
		year + `\\?[-/]\d\d\\?[-/]\d\d(?:[T ]` + clock + `)?`, // roff writes \-
		weekday + `\d\d?[ -]` + month + `[ -]\d\d(?:\d\d)?(?: ` + clock + `)?`,
		weekday + month + ` +\d\d?\b,?(?: ` + year + `)?(?: ` + clock + `)?(?: ` + year + `)?`,
		month + ` ` + year,
		`\d\d:\d\d:\d\d`,
		`20\d\d[01]\d[0-3]\d(?:T?\d{4,6}Z?)?\b`,
		`1[2-9]\d{8}(?:\.\d+|(?:\d{3}){1,3})?\b`, // seconds since 1970, down to nanoseconds
	}, "|") + `)`)},
	{kind: CauseDate, line: regexp.MustCompile(`(?i)copyright|\(c\)|©`), part: regexp.MustCompile(`\b(` + year + `)\b`)},
	{kind: CausePath, part: regexp.MustCompile(`(?:\A|[\s"'=(\[,]|-[IL])((?:/[\w.+~@%-]+)+)`)},
	{
		kind: CauseTool, part: regexp.MustCompile(`(\d[\w.+~:-]*)`),
		line: regexp.MustCompile(`GCC: \(|GNU (?:C|AS)|(?:clang|rustc) version|Linker: |Automatically added by|(?i:generated (?:by|with|using)|generator\b)|` +
			`\A(?:(?:Static-)?Built-Using:|Created-By:|installed =|buildtoolver =|go1\.\d)`),
	},
}

// masked is a changed line, split into the parts that masks match and the rest.
type masked struct {
	text  string
	rest  string     // text with each matched part replaced by a placeholder byte
	parts [][]string // the matched parts, indexed like masks
}

func maskLine(text string) masked {
	m := masked{text: text, rest: text, parts: make([][]string, len(masks))}
	for i, mask := range masks {
		if mask.line != nil && !mask.line.MatchString(m.rest) {
			continue
		}
		var rest strings.Builder
		from := 0
		for _, at := range mask.part.FindAllStringSubmatchIndex(m.rest, -1) {
			m.parts[i] = append(m.parts[i], m.rest[at[2]:at[3]])
			rest.WriteString(m.rest[from:at[2]])
			rest.WriteByte(byte(i)) // the index of the mask serves as the placeholder
			from = at[3]
		}
		m.rest = rest.String() + m.rest[from:]
	}
	return m
}

// examine pairs the removed and the added lines of s, a section of diffoscope's output, and
// records in f the kinds of their differences. It reports whether masks or a changed order
// explain all changed lines. It returns false once r.budget, the bytes of changed lines
// that may still be examined, is used up.
func (r *report) examine(s diffSection, f *file) bool {
	// First mask the changed lines. A line begins with its sign: '-', '+', or a space if it
	// is unchanged.
	var oldSide, newSide []string // the lines of each side, with changed lines masked
	var added []masked
	// The key is the masked text.
	removed := map[string][]masked{}
	for _, line := range s.lines {
		if line[0] == ' ' {
			oldSide = append(oldSide, line)
			newSide = append(newSide, line)
			continue
		}
		r.budget -= len(line)
		if r.budget < 0 {
			r.incomplete = true
			return false
		}
		if m := maskLine(line[1:]); line[0] == '-' {
			oldSide = append(oldSide, m.rest)
			removed[m.rest] = append(removed[m.rest], m)
		} else {
			newSide = append(newSide, m.rest)
			added = append(added, m)
		}
	}
	orderKind := CauseLineOrder
	if title := s.titles[len(s.titles)-1]; title == fileListTitle || strings.HasPrefix(title, "zip") {
		orderKind = CauseFileOrder
	}
	if len(added) > 0 && sameLines(s.lines) {
		f.examples[orderKind] = example{}
		return true
	}
	// Then pair each added line with a removed line that has the same masked text. If the
	// sides differ in length, some line cannot have a partner.
	allPaired := len(added) > 0 && len(oldSide) == len(newSide)
	for _, b := range added {
		alike := removed[b.rest]
		if len(alike) == 0 {
			allPaired = false
			continue
		}
		removed[b.rest] = alike[1:]
		r.compare(alike[0], b, f)
	}
	// All lines have a partner, so any remaining difference is in their order.
	if allPaired && !slices.Equal(oldSide, newSide) {
		f.examples[orderKind] = example{}
	}
	return allPaired
}

// compare records in f each kind of masked part in which a and b differ, with an example,
// unless f already has that kind. The lines must be equal apart from those parts.
func (r *report) compare(a, b masked, f *file) {
	for i, mask := range masks {
		// Skip a kind that f already has, a mask without a kind, and parts that are equal.
		if _, known := f.examples[mask.kind]; known || mask.kind == "" || slices.Equal(a.parts[i], b.parts[i]) {
			continue
		}
		switch mask.kind {
		case CauseBuildID:
			// Debug files are named after the build id, and diffoscope does not compare
			// files with different names.
			r.incomplete = r.incomplete || strings.Contains(a.text, "/.build-id/")
			f.examples[CauseBuildID] = example{}
		case CauseTool: // include two preceding words, which name the tool
			f.examples[CauseTool] = firstDifferent(strings.Fields(a.text), strings.Fields(b.text), 2)
		default:
			f.examples[mask.kind] = firstDifferent(a.parts[i], b.parts[i], 0)
		}
	}
}

// firstDifferent returns the first pair of items in which a and b differ, each with up to
// maxContext preceding items.
func firstDifferent(a, b []string, maxContext int) example {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			from := max(0, i-maxContext)
			return example{strings.Join(a[from:i+1], " "), strings.Join(b[from:i+1], " ")}
		}
	}
	return example{}
}

// loadsYear matches an x86 or ARM instruction that loads a number from 2000 to 2047.
var loadsYear = regexp.MustCompile(`\A[-+]\s*mov\w*\s+(?:\w+, #|\$)0x(7[d-f][0-9a-f])\b`)

// yearInCode returns the years in a diff of machine code, if nothing else changes there. Programs
// such as GNU hello compile the year of their build into their copyright notice.
func yearInCode(lines []string) (e example, found bool) {
	years := map[byte][]string{}
	for _, line := range lines {
		if line[0] == ' ' {
			continue
		}
		m := loadsYear.FindStringSubmatch(line)
		if m == nil {
			return e, false
		}
		n, _ := strconv.ParseUint(m[1], 16, 16) // the pattern has three digits
		years[line[0]] = append(years[line[0]], fmt.Sprintf("%#x (year %d)", n, n))
	}
	e = firstDifferent(years['-'], years['+'], 0)
	return e, e != example{}
}
