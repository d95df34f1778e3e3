package repoindex_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// exceptRelations is for tests of the other fields.
var exceptRelations = cmpopts.IgnoreFields(repoindex.Entry{}, "Relations")

// wantRelations compares the relations of a package with a text, which has %v for its digest. Logs
// have the digests of such texts, so what a test expects here must never change.
func wantRelations(t *testing.T, file, kind, text string) string {
	t.Helper()
	data := contentOf(t, file)
	got, err := packaging.Relations(bytes.NewReader(data), int64(len(data)), kind)
	if want := fmt.Sprintf(text, attest.SHA256(data)); err != nil || string(got) != want {
		t.Fatalf("got %v\n%s\nwant\n%s", err, got, want)
	}
	return string(got)
}

func contentOf(t *testing.T, file ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(file...))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

const oddControl = "Package: foo\nVersion: 1:1\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nDescription: a\n" +
	"Provides: p(=1),q\ndepends: b(>=1:2)  |a:any ,\n c ( << 2~ ),\n\td\nPre-Depends:e\nRecommends: f  \nSuggests: g\nEnhances: h\n" +
	"Conflicts: i (< 1)\nBreaks: j,\n k\n (<= 3)\nREPLACES: l\nEssential: no\nImportant: yes\nProtected: yes\nMulti-Arch: foreign\nArchitecture-Variant: amd64v3\n"

const oddControlText = `deb: %v
package: foo
version: 1:1
architecture: amd64
architecture-variant: amd64v3
multi-arch: foreign
essential: no
important: yes
protected: yes
pre-depends: e
depends: b(>= 1:2)|a:any,c(<< 2~),d
recommends: f
suggests: g
enhances: h
conflicts: i(< 1)
breaks: j,k(<= 3)
replaces: l
provides: p(= 1),q
`

func TestToolsForAptListTheRelationsOfThePackage(t *testing.T) {
	t.Parallel()
	dir := publishWithTools(t, oddControl)
	want := wantRelations(t, filepath.Join(dir, toolsPackage), packaging.Deb, oddControlText)
	write(t, filepath.Join(dir, "override"), []byte("foo required admin\n"))
	for tool, list := range map[string]string{
		"reprepro":          string(contentOf(t, dir, "reprepro/dists/stable", main)),
		"aptly":             string(contentOf(t, dir, "aptly/public/dists/stable", main)),
		"apt-ftparchive":    run(t, "apt-utils", dir, "apt-ftparchive", "packages", "reprepro/pool", "override"),
		"dpkg-scanpackages": run(t, "dpkg-dev", dir, "dpkg-scanpackages", "reprepro/pool", "override"),
	} {
		if got, err := readList(list); err != nil || len(got) != 1 || got[0].Relations != want {
			t.Errorf("%s: got %+v, %v from\n%s", tool, got, err, list)
		}
	}
}

func TestRepoAddListsTheRelationsOfThePackage(t *testing.T) {
	t.Parallel()
	const info = "# depend = no\npkgname = foo\npkgver = 1:2-3\nsize = 1\narch = any\nprovides = libp.so=1-64\ndepend = b>=1:2 \ngroup = one \t two\ndepend = a\n" +
		"optdepend = c:  for\tthis: and that\noptdepend = d=1:2\nconflict = e<2\nreplaces = f\nmakedepend = g\ncheckdepend = h\nlicense = MIT\n"
	dir := t.TempDir()
	file := filepath.Join(dir, "foo.pkg.tar.zst")
	write(t, file, pack(t, ".zst", archive(t, tar.FormatPAX, member{".PKGINFO", info})))
	want := wantRelations(t, file, packaging.Pacman, "pacman: %v\npkgname: foo\npkgver: 1:2-3\narch: any\ngroup: one two\ndepend: b>=1:2\ndepend: a\n"+
		"optdepend: c\noptdepend: d=1:2\nconflict: e<2\nreplaces: f\nprovides: libp.so=1-64\n")
	run(t, "makepkg", dir, "repo-add", "core.db.tar", file)
	for _, name := range []string{"core.db", "core.files"} {
		if got, err := readPacman(contentOf(t, dir, name)); err != nil || len(got) != 1 || got[0].Relations != want {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// wantClasses wants the same relations for the spellings in each class, and others for each class.
func wantClasses(t *testing.T, classes [][]string, read func(spelling string) ([]repoindex.Entry, error)) {
	t.Helper()
	seen := map[string]string{}
	for _, class := range classes {
		for i, spelling := range class {
			got, err := read(spelling)
			if err != nil {
				t.Fatalf("%q: %v", spelling, err)
			}
			if like, known := seen[got[0].Relations]; known != (i > 0) || known && like != class[0] {
				t.Errorf("%q gives\n%swhich is that of %q: %t", spelling, got[0].Relations, like, known)
			}
			seen[got[0].Relations] = class[0]
		}
	}
}

var aptClasses = [][]string{
	{"Section: a", "Priority: required", "Task: a", "Tag: a", "Phased-Update-Percentage: 1", "Depends:", "Multi-Arch: no", "X: a\n Depends: b"},
	{"Depends: a, b", "DEPENDS :a,b ", "Depends:\n\ta\r\n ,\v\fb"},
	{"Depends: b, a"},
	{"Depends: a | b", "Depends: a|b"},
	{"Depends: a b"},
	{"Depends: ab"},
	{"Depends: ab\u00a0"},
	{"Depends: aB"},
	{"Depends: a (<= 1)", "Depends: a(<=1)", "Depends: a\n ( <=\t1 )"},
	{"Depends: a (< =1)"},
	{"Depends: a (<= 1"},
	{"Depends: a (= 1,2)"},
	{"Depends: a (= 1, 2)"},
	{"Depends: a\nBreaks: b", "Breaks: b\nDepends: a"},
	{"Depends: a\n breaks: b"},
	{"Multi-Arch: foreign", "Multi-Arch:\n foreign"},
	{"Multi-Arch:\n\tforeign"},
	{"Multi-Arch: Foreign"},
	{"Important: yes"},
	{"Important: yes\nProtected:"},
	{"Important: yes\nProtected: no"},
}

func TestOnlySpellingsOfAnEntryForAptShareTheirRelations(t *testing.T) {
	wantClasses(t, aptClasses, func(fields string) ([]repoindex.Entry, error) { return readList(fields + "\n" + entry("foo", 1)) })
}

func TestOldFieldsAndThoseOfTheInstallerAreRelations(t *testing.T) {
	const fields = "recommended: a\noptional: b\nrevision: 1\npackage-revision: 2\npackage_revision: 3\nstatus: c\nsubarchitecture: d\nkernel-version: 4\ninstaller-menu-item: 5\n"
	if got, err := readList(fields + entry("foo", 1)); err != nil || !strings.HasSuffix(got[0].Relations, fields) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestOnlySpellingsOfAnEntryForPacmanShareTheirRelations(t *testing.T) {
	const apart = "|" // between the members desc and depends
	wantClasses(t, [][]string{
		{"", "%REPLACES%\n\n", "%MAKEDEPENDS%\na\n\n", "%replaces%\na\n\n"},
		{"%REPLACES%\na\nb\n\n", "%REPLACES%\na\nb\n", apart + "%REPLACES%\na\nb\n\n"},
		{"%REPLACES%\nb\na\n\n"},
		{"%REPLACES%\na b\n\n"},
		{"%REPLACES%\na  b\n\n"},
		{"%REPLACES%\na \nb\n\n"},
		{"%REPLACES%\na\r\nb\n\n"},
		{"%REPLACES%\na\n\n%GROUPS%\nb\n\n", "%GROUPS%\nb\n\n" + apart + "%REPLACES%\na\n\n"},
		{"%OPTDEPENDS%\na\n\n", "%OPTDEPENDS%\na: for b\n\n"},
		{"%OPTDEPENDS%\na:\tfor b\n\n"},
	}, func(fields string) ([]repoindex.Entry, error) {
		first, second, _ := strings.Cut(fields, apart)
		d := desc("foo")
		return readPacman(archive(t, tar.FormatUSTAR, member{d.name, d.content + first}, member{"foo-1.0-1/depends", second}))
	})
}

// fromRelations returns an entry of a list that has only the fields in a text of relations.
func fromRelations(text string) string { return "SHA256" + strings.TrimPrefix(text, "deb") + "\n" }

// If apt reads an entry as it reads its text, it reads all entries with this text alike.
func TestAptReadsAnEntryLikeTheTextOfItsRelations(t *testing.T) {
	t.Parallel()
	r, dir := newRandom(1), aptRoot(t, "")
	blank := func() string { return r.of("", "", " ", "\t", "\v", "\f") }
	folded := func(word string) string { return blank() + r.rarely(4, "", "\n ", "\n\t", "\r\n ") + blank() + word }
	relation := func() string {
		version := folded(r.of("1.0", "=1.0", "1, 2", "1 |2", "(1", "0:1")) + r.of("", blank()+"a", "\n a")
		return folded(r.of("a", "B", "c:any")) + r.of("", folded("(")+r.rarely(8, folded(r.of("<", "<<", "<=", "=", ">", ">=", ">>")), "")+version+folded(")"))
	}
	var list, texts strings.Builder
	for i := range 500 {
		for _, name := range []string{"Essential", "Important", "Protected"} {
			list.WriteString(r.of("", name+":"+r.of("", folded("yes"), folded("no"))+"\n"))
		}
		fmt.Fprintf(&list, "Multi-Arch:%s\nDepends:%s\n%s", folded(r.of("no", "allowed")), relation()+folded(r.of(",", "|"))+relation(), entry(fmt.Sprint("p", i), 1))
	}
	entries, err := readList(list.String())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		texts.WriteString(fromRelations(e.Relations))
	}
	view := func(list string) []string {
		write(t, filepath.Join(dir, "Packages"), []byte(list))
		// apt writes for an external solver what it has understood. This one only stores that.
		_, complaints := runClient(t, dir, "env", "APT_EDSP_DUMP_FILENAME="+dir+"/view", "apt-get", "--with-source", "./Packages", "--simulate", "--solver", "dump",
			"-o", "Dir::Bin::Solvers::=/usr/lib/apt/solvers", "-o", "APT::Solver::RunAsUser=root", "dist-upgrade")
		data, _ := os.ReadFile(filepath.Join(dir, "view"))
		view := strings.Split(strings.ReplaceAll(string(data), "\nSize: 5", ""), "\n\n")
		if err := os.Remove(filepath.Join(dir, "view")); err != nil || len(view) < len(entries) {
			t.Fatalf("apt read %d entries: %v %s", len(view), err, complaints)
		}
		return view
	}
	got, want := view(texts.String()), view(list.String())
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("apt reads the entry as\n%s\nand its text as\n%s", want[i], got[i])
		}
	}
}

func FuzzRelationsStayTheSameWhenListedAgain(f *testing.F) {
	for _, class := range aptClasses {
		f.Add(class[len(class)-1])
	}
	f.Fuzz(func(t *testing.T, fields string) {
		entries, _ := readList(fields + "\n" + entry("foo", 1))
		for _, e := range entries {
			if again, err := readList(fromRelations(e.Relations)); err != nil || len(again) != 1 || again[0].Relations != e.Relations {
				t.Errorf("%q becomes %+v, %v", e.Relations, again, err)
			}
		}
	})
}
