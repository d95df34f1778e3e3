package repodir_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheSameVersionForAllAndForOneArchitectureIsReported(t *testing.T) {
	t.Parallel()
	r := openKeeping(t, t.TempDir(), "1")
	defer r.Close()
	testkit.Check(t, r.Add(deb(t, "hello", "4", "all")))
	testkit.Check(t, r.Add(deb(t, "hello", "4", "arm64")))
	want := []repodir.Overlap{{ForAll: "hello_4_all.deb", ForOne: "hello_4_arm64.deb", Architecture: "arm64", IsSameVersion: true}}
	if got := r.Overlaps(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAFileGetsTheNameUnderWhichItCanBeCovered(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	for _, name := range []string{"hello_1%3a2.0_all.deb", "grüße aus Köln.deb"} {
		file := filepath.Join(t.TempDir(), name)
		write(t, file, string(read(t, deb(t, "hello", "1:2.0", "all"))))
		index := change(t, dir, policy.IndexApt, s, []string{file})
		if list := read(t, filepath.Join(filepath.Dir(index), "main/binary-all/Packages")); !bytes.Contains(list, []byte("Filename: pool/stable/hello_2.0_all.deb\n")) {
			t.Errorf("%s is listed as\n%s", name, list)
		}
		if strings.Contains(name, "%") {
			file = name // this name is enough
		}
		change(t, dir, policy.IndexApt, s, nil, file)
		if left, err := os.ReadDir(filepath.Join(dir, "pool/stable")); err != nil || len(left) != 0 {
			t.Errorf("after %s was removed: %v, %v", name, left, err)
		}
	}
}

// packageWith returns a pacman package with this .PKGINFO and empty files.
func packageWith(t *testing.T, info string, files ...string) string {
	t.Helper()
	var b bytes.Buffer
	z, err := zstd.NewWriter(&b)
	testkit.Check(t, err)
	w := tar.NewWriter(z)
	for _, name := range files {
		err = errors.Join(err, w.WriteHeader(&tar.Header{Name: name}))
	}
	err = errors.Join(err, w.WriteHeader(&tar.Header{Name: ".PKGINFO", Size: int64(len(info))}))
	_, written := w.Write([]byte(info))
	testkit.Check(t, errors.Join(err, written, w.Close(), z.Close()))
	path := filepath.Join(t.TempDir(), "odd.pkg.tar.zst")
	write(t, path, b.String())
	return path
}

func TestTheSignerAndPacmanReadBothDatabasesWhateverPackagesSay(t *testing.T) {
	t.Parallel()
	const rest = "pkgver = 1-1\narch = any\n"
	s, dir, long := newSigner(t), t.TempDir(), strings.Repeat("long", 40)
	change(t, dir, policy.IndexPacman, s, []string{
		packageWith(t, "pkgname = "+long+"\n"+rest, "usr/grüße"),
		packageWith(t, "pkgname = fields\npkgdesc = %SHA256SUM%\nlicense = %NAME%\nurl = a\nurl = b\n"+rest, "%NAME%", "usr/a\n\n%VERSION%\n2-1", "usr/b"),
	})
	// A directory of an earlier version has no files database.
	testkit.Check(t, errors.Join(os.Remove(filepath.Join(dir, ".stable/current/stable.files")), os.Remove(filepath.Join(dir, "stable.files"))))
	change(t, dir, policy.IndexPacman, s, []string{packageWith(t, "pkgname = later\n"+rest, "usr/c")})
	for _, database := range []string{"stable.db", "stable.files"} {
		var names []string
		err := repoindex.ReadPacman(bytes.NewReader(read(t, filepath.Join(dir, database))), func(e repoindex.Entry) error {
			names = append(names, e.Name+" "+e.Version)
			return nil
		})
		if err != nil || !slices.Equal(names, []string{"fields 1-1", "later 1-1", long + " 1-1"}) {
			t.Errorf("%s lists %q, %v", database, names, err)
		}
	}
	home := t.TempDir()
	write(t, filepath.Join(home, "sync/stable.files"), string(read(t, filepath.Join(dir, "stable.files"))))
	write(t, filepath.Join(home, "pacman.conf"), "[options]\nSigLevel = Never\n[stable]\n")
	out, err := run(t, home, "pacman", "--config", "pacman.conf", "--dbpath", home, "-Fl")
	if want := "fields usr/b\nlater usr/c\n" + long + " usr/grüße\n"; err != nil || out != want {
		t.Errorf("%v, pacman lists\n%s", err, out)
	}

	r, err := repodir.Open(dir, policy.IndexPacman, "stable")
	testkit.Check(t, err)
	defer r.Close()
	for _, name := range []string{"grüße", "../outside", long + long} {
		if err := r.Add(packageWith(t, "pkgname = "+name+"\n"+rest)); err == nil || !strings.Contains(err.Error(), "cannot be the name of a file") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnIndexIsRenewedForAnotherValidity(t *testing.T) {
	t.Parallel()
	dir, date := t.TempDir(), time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC)
	for i, c := range []struct {
		validity time.Duration
		new      bool
	}{{0, true}, {0, false}, {time.Hour, true}, {time.Hour, false}, {2 * time.Hour, true}, {time.Hour, true}, {0, true}} {
		r, err := repodir.Open(dir, policy.IndexApt, "stable")
		testkit.Check(t, err)
		index, err := r.Write(date.Add(time.Duration(i)*time.Second), c.validity)
		if err := errors.Join(err, r.Publish(), r.Close()); err != nil || (index != "") != c.new {
			t.Errorf("step %d: index %q, %v", i, index, err)
		}
	}
}
