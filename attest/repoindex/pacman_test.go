package repoindex_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// member is a file or, if its name ends in a slash, a directory of a database.
type member struct{ name, content string }

// desc is the description of a package in a database.
func desc(name string) member {
	return member{name + "-1.0-1/desc", fmt.Sprintf("%%FILENAME%%\n%[1]s-1.0-1-any.pkg.tar.zst\n\n%%NAME%%\n%[1]s\n\n%%VERSION%%\n1.0-1\n\n"+
		"%%DESC%%\na\n\n%%CSIZE%%\n5\n\n%%SHA256SUM%%\n%064[2]d\n\n%%ARCH%%\nany\n\n%%DEPENDS%%\nb\nc\n\n", name, 1)}
}

func archive(tb failer, format tar.Format, members ...member) []byte {
	tb.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, m := range members {
		h := &tar.Header{Name: m.name, Size: int64(len(m.content)), Mode: 0o644, Format: format}
		if format == tar.FormatPAX {
			h.PAXRecords = map[string]string{"comment": "x"}
		}
		if err := w.WriteHeader(h); err != nil {
			tb.Fatal(err)
		}
		if _, err := w.Write([]byte(m.content)); err != nil {
			tb.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		tb.Fatal(err)
	}
	return out.Bytes()
}

func readPacman(database []byte) ([]repoindex.Entry, error) {
	var entries []repoindex.Entry
	err := repoindex.ReadPacman(bytes.NewReader(database), func(e repoindex.Entry) error {
		entries = append(entries, e)
		return nil
	})
	return entries, err
}

// databaseEndings are those that repo-add offers, without .lrz.
var databaseEndings = []string{"", ".gz", ".bz2", ".xz", ".zst", ".lz4", ".lz", ".lzo", ".Z"}

// longName does not fit into a ustar header.
var longName = "lib" + strings.Repeat("x", 160)

func TestDatabasesOfRepoAddAreRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	want := []repoindex.Entry{
		{Name: "hello", Version: "1.0-1", Architecture: "any", Source: "hello", SourceVersion: "1.0-1", File: "hello.pkg.tar.gz"},
		{Name: longName, Version: "2:3.r4-5", Architecture: "x86_64", Source: "foo", SourceVersion: "2:3.r4-5", File: "libfoo.pkg.tar.gz"},
	}
	for i, e := range want {
		info := fmt.Sprintf("pkgname = %s\npkgbase = %s\npkgver = %s\npkgdesc = %%100%%\nsize = 1\narch = %s\ndepend = a\ndepend = b>1\n", e.Name, e.Source, e.Version, e.Architecture)
		data := pack(t, ".gz", archive(t, tar.FormatPAX, member{".PKGINFO", info}, member{"%x%", ""}, member{"usr/", ""}, member{"usr/ä\n\nb", ""}))
		write(t, filepath.Join(dir, e.File), data)
		want[i].Size, want[i].SHA256 = int64(len(data)), attest.SHA256(data)
	}
	run(t, "makepkg", dir, "repo-add", "core.db.tar", want[0].File, want[1].File)
	for _, kind := range []string{"db", "files"} {
		plain, err := os.ReadFile(filepath.Join(dir, "core."+kind+".tar"))
		if err != nil {
			t.Fatal(err)
		}
		for i := range want {
			want[i].HasFileList = kind == "files"
		}
		for _, ending := range databaseEndings { // repo-add pipes the archive through the same programs
			got, err := readPacman(pack(t, ending, plain))
			if diff := cmp.Diff(got, want, exceptRelations); err != nil || diff != "" {
				t.Errorf("%s%s: %v, got - want +:\n%s", kind, ending, err, diff)
			}
		}
	}
}

// tar fills up records of 20 blocks, so that 2 to 21 blocks of zeros end an archive.
func TestDatabasesOfEveryLengthAreRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tails := make(map[int]bool)
	for blocks := range 20 {
		m := desc("foo")
		write(t, filepath.Join(dir, m.name), []byte(m.content+strings.Repeat("\n", 512*blocks)))
		database := []byte(run(t, "libarchive-tools", dir, "bsdtar", "-cf", "-", "foo-1.0-1"))
		tails[(len(database)-len(bytes.TrimRight(database, "\x00")))/512] = true
		if entries, err := readPacman(database); err != nil || len(entries) != 1 {
			t.Errorf("%d blocks more: got %v, %v", blocks, entries, err)
		}
	}
	if len(tails) != 20 || !tails[21] {
		t.Errorf("archives ended in %v blocks, want 2 to 21", tails)
	}
}

func TestArchivesOfOtherProgramsAreRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	names := []string{"föö", longName[:100], longName}
	var directories []string
	for _, name := range names {
		m := desc(name)
		write(t, filepath.Join(dir, m.name), []byte(m.content))
		directories = append(directories, filepath.Dir(m.name))
	}
	// repod uses Python's tarfile.
	const python = "import sys, tarfile\nwith tarfile.open(fileobj=sys.stdout.buffer, mode='w|gz') as t:\n for d in sys.argv[1:]: t.add(d)"
	for _, command := range [][]string{
		{"tar", "tar", "--format=gnu", "--owner=:3000000", "-cf", "-"},
		{"tar", "tar", "--format=oldgnu", "-b", "1", "-cf", "-"},
		{"tar", "tar", "--format=pax", "--pax-option=comment=global", "-b", "2048", "-cf", "-"},
		{"libarchive-tools", "bsdtar", "--uid", "3000000", "-czf", "-"}, // with zeros after the gzip stream
		{"libarchive-tools", "bsdtar", "--format=pax", "-cf", "-"},
		{"libarchive-tools", "bsdtar", "--format=gnutar", "-cf", "-"},
		{"python3", "python3", "-c", python},
	} {
		entries, err := readPacman([]byte(run(t, command[0], dir, command[1], slices.Concat(command[2:], directories)...)))
		var got []string
		for _, e := range entries {
			got = append(got, e.Name)
		}
		if err != nil || !slices.Equal(got, names) {
			t.Errorf("%q: got %q, %v", command, got, err)
		}
	}
}

func TestHarmlessSpellingsOfADatabaseSayTheSame(t *testing.T) {
	good := desc("foo")
	plain := archive(t, tar.FormatUSTAR, good)
	want, err := readPacman(plain)
	if err != nil || len(want) != 1 {
		t.Fatal(want, err)
	}
	edit := func(old, by string) []byte {
		return archive(t, tar.FormatUSTAR, member{good.name, edited(t, good.content, old, by)})
	}
	for name, database := range map[string][]byte{
		"empty value":             edit("%DESC%\na\n", "%DESC%\n\n"),
		"empty list":              edit("b\nc\n", ""),
		"empty source":            edit("%DESC%", "%BASE%\n\n%DESC%"),
		"more empty lines":        edit("%DESC%", "\n\n%DESC%"),
		"no empty line":           edit("a\n\n", "a\n"),
		"no empty line at last":   edit("c\n\n", "c\n"),
		"unknown field":           edit("%DESC%", "%NEW%\n%x%\ny\n\n%DESC%"),
		"name from the directory": edit("%NAME%\nfoo\n\n%VERSION%\n1.0-1\n\n", ""),
		"further members":         archive(t, tar.FormatUSTAR, member{"./", ""}, member{"foo-1.0-1/depends", "%PROVIDES%\nx\n"}, good, member{"foo-1.0-1/changelog", "%NAME%\nx"}),
		"no zero block":           plain[:len(plain)-1024],
		"one zero block":          plain[:len(plain)-512],
		"two gzip members":        slices.Concat(pack(t, ".gz", plain[:600]), pack(t, ".gz", plain[600:])),
	} {
		got, err := readPacman(database)
		if diff := cmp.Diff(got, want, exceptRelations); err != nil || diff != "" {
			t.Errorf("%s: %v, got - want +:\n%s", name, err, diff)
		}
	}
	for _, empty := range [][]byte{nil, archive(t, tar.FormatUSTAR), pack(t, ".gz", nil)} {
		if entries, err := readPacman(empty); err != nil || len(entries) > 0 {
			t.Errorf("%q: got %v, %v", empty, entries, err)
		}
	}
}

func TestPacmanEntriesThatNoDecisionCanCoverAreIrregular(t *testing.T) {
	good := desc("foo")
	edit := func(old, by string) member { return member{good.name, edited(t, good.content, old, by)} }
	for why, m := range map[string]member{
		"name":         desc("_foo"),
		"version":      {"foo-1%0-1/desc", edited(t, good.content, "\n1.0-1", "\n1%0-1")},
		"architecture": edit("\nany", "\nany "),
		"file name":    edit("foo-1.0", "foo-1%3a1.0"),
		"source":       edit("%DESC%", "%BASE%\n../x\n\n%DESC%"),
		"size":         edit("%CSIZE%", "%ISIZE%"),
	} {
		got, err := readPacman(archive(t, tar.FormatUSTAR, m))
		if err != nil || len(got) != 1 || !strings.HasPrefix(got[0].Irregular, why) || got[0].SHA256 != [32]byte{31: 1} {
			t.Errorf("%s: got %+v, %v", why, got, err)
		}
	}
}
