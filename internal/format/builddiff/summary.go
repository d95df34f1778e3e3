package builddiff

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// An attacker chooses the names of members, and so their order. A summary therefore never
// truncates a list: every member is either named or included in a count. The largest groups
// of similar members are the first to be replaced by a count.
const (
	maxShown     = 200 // lines for one list, such as the missing members
	maxDirectory = 20  // files of a wholly added or missing directory that are named one by one
	maxRare      = 3   // files with one extension that are still named in a larger directory
)

// directoryOutside returns the outermost parent directory of name that contains none of the
// names in others, or "". others must be sorted.
func directoryOutside(name string, others []string) string {
	// In sorted order, the names beside name share the longest prefix with it. The result
	// is the first directory that ends after that prefix.
	at, _ := slices.BinarySearch(others, name)
	shared := 0
	for _, neighbour := range others[max(at-1, 0):min(at+1, len(others))] {
		shared = max(shared, len(commonPrefix(name, neighbour)))
	}
	slash := strings.IndexByte(name[shared:], '/')
	if slash < 0 {
		return ""
	}
	return name[:shared+slash+1]
}

func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// directoryOf returns a name up to its last slash, and with that slash.
func directoryOf(name string) string { return name[:strings.LastIndexByte(name, '/')+1] }

// row is a candidate for a line of the summary: one member, or a whole directory.
type row struct {
	Member

	files   int // the number of files in the directory; zero if the row is one member
	members int // members that this row represents, excluding those with their own row
}

func (r row) String() string {
	if r.files > 0 {
		return fmt.Sprintf("%s (the whole directory, with %s)", quote(r.Name), words.Count(r.files, "file"))
	}
	return withRemark(quote(r.Name), r.Remark)
}

func withRemark(text, remark string) string {
	if remark == "" {
		return text
	}
	return text + " (" + remark + ")"
}

// foldDirectories returns the rows for members. It makes one row of each large directory
// that only one archive has. A member with a remark or a rare extension keeps its own row,
// even in such a directory.
func foldDirectories(members []Member) []row {
	type fileClass struct{ directory, extension string }
	files := map[string]int{}
	alike := map[fileClass]int{}
	for _, m := range members {
		if m.unmatchedDir != "" && !strings.HasSuffix(m.Name, "/") {
			files[m.unmatchedDir]++
			alike[fileClass{m.unmatchedDir, path.Ext(m.Name)}]++
		}
	}
	var rows []row
	rowOf := map[string]int{}
	for _, m := range members {
		if files[m.unmatchedDir] <= maxDirectory {
			rows = append(rows, row{Member: m, members: 1})
			continue
		}
		if _, found := rowOf[m.unmatchedDir]; !found {
			rowOf[m.unmatchedDir] = len(rows)
			rows = append(rows, row{Member: Member{Name: m.unmatchedDir}, files: files[m.unmatchedDir]})
		}
		rare := !strings.HasSuffix(m.Name, "/") && alike[fileClass{m.unmatchedDir, path.Ext(m.Name)}] <= maxRare
		if rare || m.Remark != "" {
			rows = append(rows, row{Member: m, members: 1})
		} else {
			rows[rowOf[m.unmatchedDir]].members++
		}
	}
	return rows
}

// groupKey holds the properties that the rows of a group share.
type groupKey struct{ directory, extension, remark string }

// groupings are the ways to group rows, from fine to coarse. There are few different
// remarks, so the last always gives at most maxShown groups.
var groupings = []func(row) groupKey{
	func(r row) groupKey { return groupKey{directoryOf(r.Name), path.Ext(r.Name), r.Remark} },
	func(r row) groupKey { return groupKey{directory: directoryOf(r.Name), remark: r.Remark} },
	func(r row) groupKey { return groupKey{extension: path.Ext(r.Name), remark: r.Remark} },
	func(r row) groupKey { return groupKey{remark: r.Remark} },
}

// group is a set of similar rows that can be summarized as a count in one line.
type group struct {
	groupKey

	rows []row
}

func (g *group) String() string {
	members := 0
	shared := g.rows[0].Name
	for _, r := range g.rows {
		members += r.members
		shared = commonPrefix(shared, r.Name)
	}
	text := words.Count(members, "member")
	if g.extension != "" {
		text += " named " + quote("*"+g.extension)
	}
	if directory := directoryOf(shared); directory != "" {
		text += " below " + quote(directory)
	}
	return withRemark(text, g.remark)
}

// groupRows returns the groups of the finest grouping that has at most maxShown groups, the
// smallest group first.
func groupRows(rows []row) (groups []*group) {
	for _, keyOf := range groupings {
		groups = nil
		known := map[groupKey]*group{}
		for _, r := range rows {
			key := keyOf(r)
			if known[key] == nil {
				known[key] = &group{groupKey: key}
				groups = append(groups, known[key])
			}
			known[key].rows = append(known[key].rows, r)
		}
		if len(groups) <= maxShown {
			break
		}
	}
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(len(a.rows), len(b.rows)) })
	return groups
}

// summarize describes members in at most maxShown lines.
func summarize(members []Member) (lines []string) {
	groups := groupRows(foldDirectories(members))
	// Each group needs one line for its count. Use the remaining lines to name the rows of
	// the smallest groups instead.
	room := maxShown - len(groups)
	var named []row
	for len(groups) > 0 && len(groups[0].rows)-1 <= room {
		room -= len(groups[0].rows) - 1
		named = append(named, groups[0].rows...)
		groups = groups[1:]
	}
	slices.SortFunc(named, func(a, b row) int { return strings.Compare(a.Name, b.Name) })
	for _, r := range named {
		lines = append(lines, r.String())
	}
	for _, g := range groups {
		lines = append(lines, g.String())
	}
	return lines
}
