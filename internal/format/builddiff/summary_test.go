package builddiff_test

import (
	"archive/tar"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// many returns n files whose names have their numbers.
func many(n int, pattern, content string) (entries []entry) {
	for i := range n {
		entries = append(entries, file(fmt.Sprintf(pattern, i), content))
	}
	return entries
}

// fullList returns the content of the file that the last line names.
func fullList(t *testing.T, lines []string) string {
	t.Helper()
	path, found := strings.CutPrefix(lines[len(lines)-1], "this is only a summary; read the full list in ")
	if !found {
		t.Fatalf("no file is named in:\n%s", strings.Join(lines, "\n"))
	}
	return string(testkit.Must(os.ReadFile(path)))
}

func wantLine(t *testing.T, lines []string, want string) {
	t.Helper()
	if !slices.Contains(lines, want) {
		t.Errorf("the line %q is missing in:\n%s", want, strings.Join(lines, "\n"))
	}
}

func TestAGeneratedDirectoryIsOneLine(t *testing.T) {
	t.Parallel()
	source := []entry{file("xz/doc/README", ""), file("xz/m4/own.m4", "")}
	release := slices.Concat(source, many(300, "xz/doc/html/%d.html", ""), []entry{file("xz/m4/planted.m4", "")})
	lines := describe(t, tarOf(t, release...), tarOf(t, source...))
	want := []string{"members: 301 added, 0 missing, 0 changed", "added: xz/doc/html/ (the whole directory, with 300 files)", "added: xz/m4/planted.m4"}
	if diff := cmp.Diff(want, lines[:len(lines)-1]); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	wantLine(t, describe(t, zipOf(t, source...), zipOf(t, release...)), "missing: xz/doc/html/ (the whole directory, with 300 files)")
}

func TestNoChoiceOfNamesHidesAPlantedMember(t *testing.T) {
	t.Parallel()
	source := slices.Concat(many(300, "xz/dir%d/Makefile.in", "\x00"), []entry{file("xz/m4/own.m4", "\x00")})
	pages := many(300, "xz/html/%d.html", "")
	planted := file("xz/m4/planted.m4", "")
	page := file("xz/html/planted.html", "")
	for name, c := range map[string]struct {
		noise   []entry
		planted entry
		want    string // on the screen
	}{
		"among few siblings":         {many(150, "xz/m4/%d.m4", ""), planted, "added: xz/m4/planted.m4"},
		"among other siblings":       {many(300, "xz/m4/%d.html", ""), planted, "added: xz/m4/planted.m4"},
		"among siblings of its kind": {many(300, "xz/m4/%d.m4", ""), planted, "added: 301 members named *.m4 below xz/m4/"},
		"behind many directories":    {many(300, "xz/dir%d/index.html", ""), planted, "added: xz/m4/planted.m4"},
		"behind many extensions":     {many(300, "xz/html/a.%d", ""), planted, "added: xz/m4/planted.m4"},
		"behind many of both":        {many(300, "xz/dir%d/a.%[1]d", ""), planted, "added: 301 members below xz/"},
		"among changed members":      {many(300, "xz/dir%d/Makefile.in", "\x01"), file("xz/m4/own.m4", "\x01"), "changed: xz/m4/own.m4 (content)"},
		"among pages":                {pages, file("xz/html/planted.m4", ""), "added: xz/html/planted.m4"},
		"as a page":                  {pages, page, "added: xz/html/ (the whole directory, with 301 files)"},
		"as an executable page":      {pages, page.with(func(h *tar.Header) { h.Mode = 0o755 }), "added: xz/html/planted.html (executable)"},
		"as a link": {
			pages, page.with(func(h *tar.Header) { h.Typeflag, h.Linkname = tar.TypeSymlink, "../m4" }),
			"added: xz/html/planted.html (symbolic link)",
		},
		"as a page that leaves its directory": {pages, file("xz/html/../index.html", ""), "added: xz/html/../index.html (unusual path)"},
		"at the end of a long name": {
			nil, file("xz/"+strings.Repeat("a", 600)+"/planted.m4", ""), `added: "xz/` + strings.Repeat("a", 509) + `"...`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			planting := append(slices.Clone(c.noise), c.planted)
			replaced := func(e entry) bool {
				return slices.ContainsFunc(planting, func(other entry) bool { return other.Name == e.Name })
			}
			release := append(slices.DeleteFunc(slices.Clone(source), replaced), planting...)
			lines := describe(t, tarOf(t, release...), tarOf(t, source...))
			wantLine(t, lines, c.want)
			if len(lines) > 203 {
				t.Errorf("the screen has %d lines", len(lines))
			}
			everything := strings.Join(lines, "\n")
			if strings.Contains(everything, "summary") {
				everything = fullList(t, lines)
			}
			for _, e := range planting {
				if !strings.Contains(everything, ": "+e.Name) {
					t.Fatalf("%s is named nowhere", e.Name)
				}
			}
		})
	}
}

func TestTheScreenNamesEveryMemberIfTheListCannotBeWritten(t *testing.T) {
	t.Parallel()
	d := &builddiff.Difference{}
	for _, e := range many(300, "%d.html", "") {
		d.Added = append(d.Added, builddiff.Member{Name: e.Name})
	}
	lines := d.Report(filepath.Join(t.TempDir(), "absent"))
	for _, m := range d.Added {
		wantLine(t, lines, "added: "+m.Name)
	}
}
