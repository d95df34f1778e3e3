package builddiff

import (
	"regexp"
	"slices"
	"strings"
)

// maxExamined limits the total size of the changed lines that are matched against patterns,
// in bytes. Matching that much takes a few tenths of a second. Beyond the limit, differing
// files are still listed.
const maxExamined = 256 << 10

// maxTitle bounds the title of a section, in bytes, because fileOf scans a title again for
// each section below it.
const maxTitle = 1 << 10

// report holds the differences that were parsed from diffoscope's output, per file.
type report struct {
	files          []*file // in the order of the text
	byName         map[string]*file
	incomplete     bool   // differences may be missing from the text
	missingProgram string // a program that diffoscope did not find
	budget         int    // remaining bytes of changed lines that may be examined
	// first is the first section whose difference is not merely a result of other
	// differences, or nil.
	first *diffSection
}

// file is a file of a package, or the compared file itself.
type file struct {
	name string
	// examples has an entry for each recognized kind of difference.
	examples map[CauseKind]example
	other    bool // something differs that is of no known kind
	unclear  bool // code or data differ, possibly as a result of a known kind
	moved    bool // the addresses of its sections differ
}

// example is a pair of differing excerpts, one from each compared file. It may be empty.
type example struct{ first, second string }

// diffSection is a node of diffoscope's tree: a file, or a view of it such as the output of readelf.
type diffSection struct {
	titles   []string // path in the tree, from the compared file's name to this section's title
	comments []string
	lines    []string // of the unified diff, each with its sign
	// leaf is true if the section has no subsections.
	leaf     bool
	headings []string // the raw lines of titles; the first also includes all text before it
	start    int      // offset in the text after the last heading
}

var (
	cutLine     = regexp.MustCompile(`\A[-+ ]?\[ (\d+ lines removed|Too much input)`)
	missingTool = regexp.MustCompile(`\A'([^']+)' not available in path`)
	// recompressed is diffoscope's comment on compressed files with equal contents.
	recompressed = regexp.MustCompile(`\AFormat-specific differences are supported for (\S+ compressed files|Gzipped files|bzip2 archives) but no file-specific`)
	// debMember matches the archives that a Debian package consists of.
	debMember = regexp.MustCompile(`\A(control|data)\.tar\.\w{1,8}\z`)
	// layout matches the views of an ELF file that change when a section has another size.
	layout = regexp.MustCompile(`\Areadelf .*--(file-header|program-header|sections) `)
	// readable matches the views of a binary file whose lines are text.
	readable = regexp.MustCompile(`\A(strings |readelf .*--(notes|dynamic|string-dump=)|zipinfo \{\}|zipnote |msgunfmt )`)
)

// read parses text into sections and passes each to addSection. Each level of diffoscope's
// tree is indented by "│ ". After the indentation, a line is one of these:
//
//	+++ PATH     the compared file, which is the first section
//	├── TITLE    the heading of a further section
//	│┄ TEXT      a comment on the current section
//	-TEXT        a line of the section's diff; it may also begin with + or a space
func (r *report) read(text string) {
	const maxDepth = 64
	if !strings.HasPrefix(text, "--- ") || strings.HasSuffix(text, CutNote) { // a note says why diffoscope stopped
		r.incomplete = true
	}
	var s diffSection
	end := 0
	for line := range strings.Lines(strings.TrimSuffix(text, CutNote)) {
		end += len(line)
		rest := strings.TrimSuffix(line, "\n")
		depth := 0
		for strings.HasPrefix(rest, "│ ") && depth < maxDepth {
			rest = rest[len("│ "):]
			depth++
		}
		if s.titles == nil {
			if name, ok := strings.CutPrefix(rest, "+++ "); ok {
				s.titles = []string{truncateTitle(name[strings.LastIndexByte(name, '/')+1:])}
				s.headings = []string{text[:end]}
				s.start = end
			}
		} else if title, ok := strings.CutPrefix(rest, "├── "); ok {
			// This heading ends s. The new section is a child of s only if it is nested
			// deeper.
			s.leaf = depth+1 < len(s.titles)
			r.addSection(s)
			above := min(depth+1, len(s.titles))
			s = diffSection{
				titles:   append(s.titles[:above], truncateTitle(strings.TrimPrefix(title, "+++ "))),
				headings: append(s.headings[:above], line), start: end,
			}
		} else if comment, ok := strings.CutPrefix(rest, "│┄ "); ok {
			s.comments = append(s.comments, comment)
		} else if rest != "" && strings.ContainsAny(rest[:1], "-+ ") && !strings.HasPrefix(rest, "  --- ") { // " --- " introduces a file's name in the first input
			s.lines = append(s.lines, rest)
		}
	}
	s.leaf = true
	if s.titles != nil {
		r.addSection(s)
	}
}

func truncateTitle(title string) string { return title[:min(len(title), maxTitle)] }

// addSection classifies the differences in s, and records them for the file that s belongs
// to.
func (r *report) addSection(s diffSection) {
	for _, c := range s.comments {
		if m := missingTool.FindStringSubmatch(c); m != nil {
			r.missingProgram = m[1]
			r.incomplete = true
		}
		r.incomplete = r.incomplete || strings.HasPrefix(c, "Timeout exceeded") || strings.HasPrefix(c, "Reached max container depth")
	}
	r.incomplete = r.incomplete || slices.ContainsFunc(s.lines, cutLine.MatchString)
	// A section without a diff of its own only groups its subsections.
	if len(s.lines) == 0 && !s.leaf {
		return
	}
	// fileOf also lists the file as differing, even if the switch records nothing for it.
	f := r.fileOf(s)
	title := s.titles[len(s.titles)-1]
	switch {
	case slices.ContainsFunc(s.comments, recompressed.MatchString):
		f.examples[CauseCompression] = example{}
	case f.name == "md5sums" && title == "line order":
		if sameLines(s.lines) {
			f.examples[CauseFileOrder] = example{}
		}
	case f.name == "md5sums", f.name == ".MTREE", strings.Contains(title, "-dump=.gnu_debug"): // digests of other files
	// Compressed sizes only follow from other differences.
	case title == xzBlocks:
	case layout.MatchString(title):
		f.moved = true
	case readable.MatchString(title):
		f.unclear = !r.examine(s, f) || f.unclear
	// The title is a command, such as objdump, with {} in place of the file's name. Its
	// output is code or data.
	case strings.Contains(title, "{}"):
		f.unclear = true
		if e, found := yearInCode(s.lines); found && f.examples[CauseDate] == (example{}) {
			f.examples[CauseDate] = e
		}
	default:
		f.other = !r.examine(s, f) || f.other
	}
	if r.first == nil && f.differsByItself() {
		r.first = &diffSection{headings: slices.Clone(s.headings), start: s.start}
	}
}

// differsByItself reports whether more differs than sizes, addresses, digests and the build id.
func (f *file) differsByItself() bool {
	for kind := range f.examples {
		if kind != CauseBuildID {
			return true
		}
	}
	return f.other || f.unclear
}

// fileOf returns the entry for the file that s belongs to, and creates it if necessary. For
// nested archives, that is the outermost file inside the package.
func (r *report) fileOf(s diffSection) *file {
	name := s.titles[0]
	for i, title := range s.titles[1:] {
		if title == fileListTitle {
			name = "the list of files"
			break
		}
		if strings.Contains(title, "{}") || title == "filetype from file(1)" || title == xzBlocks {
			break
		}
		// Skip a package's own archives, such as data.tar.xz and data.tar, on the first two
		// levels.
		if i > 1 || !strings.HasSuffix(title, ".tar") && !debMember.MatchString(title) {
			name = strings.TrimPrefix(title, "./")
			break
		}
	}
	if r.byName[name] == nil {
		if r.byName == nil {
			r.byName = map[string]*file{}
		}
		r.byName[name] = &file{name: name, examples: map[CauseKind]example{}}
		r.files = append(r.files, r.byName[name])
	}
	return r.byName[name]
}

// Titles of views.
const (
	fileListTitle = "file list" // the members of an archive
	xzBlocks      = "xz --list" // compressed sizes
)

// sameLines reports whether a diff adds just the lines that it removes.
func sameLines(lines []string) bool {
	count := map[string]int{}
	for _, line := range lines {
		switch line[0] {
		case '-':
			count[line[1:]]++
		case '+':
			count[line[1:]]--
		}
	}
	for _, n := range count {
		if n != 0 {
			return false
		}
	}
	return true
}

// maxSkipped limits the changed lines that [Excerpt] examines, in bytes. It is small
// because Excerpt runs while a web page is rendered.
const maxSkipped = 2 << 10

// skippedNote replaces the lines that [Excerpt] omits.
const skippedNote = "[Lines before the first difference in content are left out.]\n"

// Excerpt returns the part of diffoscope's output that starts at the first difference in
// content, preceded by the titles of the enclosing sections. It omits the earlier sizes,
// digests and build ids, which only result from that difference. If it finds no difference
// in content, it returns text unchanged. Changed lines beyond maxSkipped count as content.
func Excerpt(text []byte) []byte {
	r := &report{budget: maxSkipped}
	r.read(string(text))
	if r.first == nil {
		return text
	}
	top := r.first.headings[0]
	titles := strings.Join(r.first.headings[1:], "")
	if len(top)+len(titles) == r.first.start {
		return text
	}
	return append([]byte(top+skippedNote+titles), text[r.first.start:]...)
}
