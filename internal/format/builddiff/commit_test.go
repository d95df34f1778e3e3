package builddiff_test

import (
	"archive/tar"
	"bytes"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// describeWithCommit returns the lines below the headline, for a tarball that has more members than the built tarball.
func describeWithCommit(t *testing.T, tree fs.FS, top string, more ...entry) []string {
	t.Helper()
	open := func(entries ...entry) *io.SectionReader {
		data := tarOf(t, entries...)
		return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	shipped := slices.Concat([]entry{file(top+"/main.c", "")}, more)
	d, err := builddiff.Compare(t.Context(), open(shipped...), open(file("xz/main.c", "")))
	check(t, err)
	commit, err := builddiff.ReadCommit(t.Context(), tree)
	check(t, err)
	d.LookUpAdded(commit)
	return d.Report(t.TempDir())[1:]
}

func TestAnAddedMemberEqualsTheCommitOnlyInEveryRespect(t *testing.T) {
	t.Parallel()
	tree := fstest.MapFS{"m4/a": {Data: []byte("own")}, "link": {Data: []byte("m4"), Mode: fs.ModeSymlink | 0o777}}
	own := file("xz/m4/a", "own")
	link := func(name, target string) entry {
		return entry{Header: tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target, Mode: 0o777}}
	}
	withAttribute := own.with(func(h *tar.Header) { h.PAXRecords = map[string]string{"SCHILY.xattr.user.a": "b"} })
	for want, added := range map[string][]entry{
		"xz/m4/a; same as in the commit":                 {own},
		"xz/m4/; same as in the commit":                  {{Header: tar.Header{Name: "xz/m4/", Mode: 0o755}}},
		"xz/link (symbolic link); same as in the commit": {link("xz/link", "m4")},

		"xz/m4/a (content); differs from the commit":                        {file("xz/m4/a", "planted")},
		"xz/m4/a (mode); differs from the commit":                           {own.with(func(h *tar.Header) { h.Mode = 0o755 })},
		"xz/m4/a (type); differs from the commit":                           {link("xz/m4/a", "own")},
		"xz/m4/a (extended attributes); differs from the commit":            {withAttribute},
		"xz/m4/a (other entries of the same name); differs from the commit": {file("xz/m4/a", "planted"), own},
		"xz/link (content); differs from the commit":                        {link("xz/link", "elsewhere")},

		"xz/m4/b; not in the commit":                       {file("xz/m4/b", "own")},
		"m4/a; not in the commit":                          {file("m4/a", "own")},
		"xz/link/a; not in the commit":                     {file("xz/link/a", "own")},
		"xz/b/../m4/a (unusual path); not in the commit":   {file("xz/b/../m4/a", "own")},
		`"xz/b; same as in the commit"; not in the commit`: {file("xz/b; same as in the commit", "")},
	} {
		if diff := cmp.Diff([]string{"added: " + want}, describeWithCommit(t, tree, "xz", added...)); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

func TestTheCommitIsSearchedWhateverTheTopDirectoryIsCalled(t *testing.T) {
	t.Parallel()
	wantLine(t, describeWithCommit(t, fstest.MapFS{"a": {}}, "older", file("older/a", "")), "added: older/a; same as in the commit")
}

func TestPlantedFilesAreListedBeforeManyCommittedFilesOfTheirKind(t *testing.T) {
	t.Parallel()
	committed := slices.Concat(many(300, "xz/m4/%d.m4", ""), many(300, "xz/doc/%d.md", ""))
	tree := fstest.MapFS{"m4/z.m4": {}}
	for _, e := range committed {
		tree[strings.TrimPrefix(e.Name, "xz/")] = &fstest.MapFile{}
	}
	lines := describeWithCommit(t, tree, "xz", append(committed, file("xz/m4/y.m4", ""), file("xz/m4/z.m4", "planted"))...)
	want := []string{
		"added: xz/m4/z.m4 (content); differs from the commit",
		"added: xz/m4/y.m4; not in the commit",
		"added: xz/doc/ (the whole directory, with 300 files); same as in the commit",
		"added: 300 members named *.m4 below xz/m4/; same as in the commit",
	}
	if diff := cmp.Diff(want, lines[:len(lines)-1]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	wantLine(t, strings.Split(fullList(t, lines), "\n"), "added: xz/m4/7.m4; same as in the commit")
}
