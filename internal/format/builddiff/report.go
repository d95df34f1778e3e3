package builddiff

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Limits on the output for the screen.
const (
	maxShownName  = 512  // bytes
	maxShownLine  = 2048 // bytes of a changed line of a text
	maxShownHunks = 60   // lines of all texts together
)

// Describe returns the lines of [Difference.Report] for d, or one line that reports err. A
// full list is written to the temporary directory if needed. If d and err are both nil, it
// reports that the files are equal.
func Describe(d *Difference, err error) []string {
	if err != nil {
		return []string{"the members are not compared: " + words.Plain(err.Error())}
	}
	if d == nil {
		return []string{"the content is the same"}
	}
	return d.Report("")
}

// Report describes the difference for the screen, without control characters. If these
// lines leave anything out, it writes the full list to a new file below dir, and the last
// line names that file. If it cannot write the file, the lines name every member instead.
// An empty dir is the directory for temporary files.
func (d *Difference) Report(dir string) []string {
	summary := d.text(summarize, patchesThatFit(d.patches))
	full := d.text(nameAll, d.patches)
	if summary == full {
		return strings.Split(summary, "\n")
	}
	path, err := writeList(dir, full)
	if err != nil {
		why := "every member is named above, because the full list cannot be written: " + words.Plain(err.Error())
		return append(strings.Split(d.text(nameAll, patchesThatFit(d.patches)), "\n"), why)
	}
	return append(strings.Split(summary, "\n"), "this is only a summary; read the full list in "+words.Plain(words.Shell(path)))
}

func writeList(parent, text string) (string, error) {
	dir, err := os.MkdirTemp(parent, "reprosign-differences-")
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "list.txt")
	// The argument false forbids replacing an existing file.
	if err := userfile.Write(path, []byte(text+"\n"), false); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}
	return path, nil
}

// text renders the difference in printable ASCII. list formats each group of members, and
// patches are the patches to show.
func (d *Difference) text(list func([]Member) []string, patches []patch) string {
	var out strings.Builder
	out.WriteString(d.headline())
	add := func(line string) { out.WriteString("\n" + line) }
	if d.Top != "" {
		add("the top directory is named " + quote(d.Top) + " instead of " + quote(d.ReferenceTop))
	}
	for _, s := range d.sections() {
		for _, line := range list(s.members) {
			add(s.prefix + line + s.suffix)
		}
	}
	if len(d.Metadata) > 0 && !d.SameMembers() {
		add("members also differ in " + words.And(d.Metadata))
	}
	for _, p := range patches {
		add(p.title)
		for line := range strings.Lines(p.hunks) {
			// The bar keeps file content from being mistaken for a line of the report.
			add("  | " + escape(strings.TrimSuffix(line, "\n")))
		}
	}
	if left := len(d.patches) - len(patches); left > 0 {
		add("not shown: the changes in " + words.Count(left, "text"))
	}
	for _, t := range d.Tools {
		add(fmt.Sprintf("possible cause: another version of %s; %s names %s instead of %s", t.Name, t.subject, t.Version, t.ReferenceVersion))
	}
	if len(d.Tools) > 0 {
		add("an attacker can fake a version, or hide a change behind it; build with the same versions, and compare again")
	}
	return out.String()
}

// section is a list of members, with the prefix and suffix for each of its lines.
type section struct {
	prefix, suffix string
	members        []Member
}

// sections returns the lists of members in the order of the report. Added members are split
// by how they relate to the Git commit that the reference was built from. Each list is
// summarized by itself, so that no line counts a planted file together with committed
// files.
func (d *Difference) sections() []section {
	added := func(o origin) section {
		return section{prefix: "added: ", suffix: "; " + string(o), members: d.addedWith(o)}
	}
	return []section{
		{prefix: "added: ", members: d.addedWith(notLookedUp)},
		added(differsFromCommit),
		added(notInCommit),
		{prefix: "missing: ", members: d.Missing},
		{prefix: "changed: ", members: d.Changed},
		added(sameAsCommit),
	}
}

func (d *Difference) headline() string {
	switch {
	case d.NoArchives:
		return "the content differs; no members are listed, because neither file is an archive of a known format"
	case !d.SameMembers():
		return fmt.Sprintf("members: %d added, %d missing, %d changed", len(d.Added), len(d.Missing), len(d.Changed))
	case len(d.Metadata) > 0:
		return "all members have the same content; they differ only in " + words.And(d.Metadata)
	}
	return "all members have the same content; only the compression or the headers differ"
}

// nameAll returns one line for each member, without shortening anything.
func nameAll(members []Member) (lines []string) {
	for _, m := range members {
		lines = append(lines, withRemark(quoteWhole(m.Name), m.Remark))
	}
	return lines
}

// patchesThatFit selects, in order, the patches that fit on the screen. It never truncates
// a patch, since showing only the harmless half of a change would mislead.
func patchesThatFit(patches []patch) (shown []patch) {
	room := maxShownHunks
	for _, p := range patches {
		if p.lines <= room && !hasLongLine(p.hunks) {
			room -= p.lines
			shown = append(shown, p)
		}
	}
	return shown
}

func hasLongLine(text string) bool {
	for line := range strings.Lines(text) {
		if len(line) > maxShownLine {
			return true
		}
	}
	return false
}

// quote is like quoteWhole, but truncates name to maxShownName bytes.
func quote(name string) string {
	if len(name) > maxShownName {
		return strconv.QuoteToASCII(name[:maxShownName]) + "..."
	}
	return quoteWhole(name)
}

// quoteWhole quotes name if it is empty or has unusual characters, so that it cannot move
// the cursor or look like another name or a remark.
func quoteWhole(name string) string {
	unusual := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
	if name == "" || strings.ContainsFunc(name, unusual) {
		return strconv.QuoteToASCII(name)
	}
	return name
}

// escape spells out the characters of a line that are not printable ASCII, as Go does: \t, \u202e.
func escape(line string) string {
	var out strings.Builder
	for _, r := range line {
		if r < ' ' || r > '~' {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
