package indexfile

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func renewed(t *testing.T, format policy.IndexFormat, content []byte) *Index {
	t.Helper()
	x, err := Parse(testkit.Must(indexformat.Lookup(format)), content)
	if err == nil {
		x, err = x.Renewed()
	}
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func TestARenewedReleaseFileIsOneSecondLater(t *testing.T) {
	const rest = "\r\nValid-Until: Sat, 09 Jan 2027 00:00:00 UTC\r\nX-Date: today\r\nSHA256:\r\n"
	got := renewed(t, policy.IndexApt, []byte("date : Fri Jan  1 23:59:59 2027"+rest)).Content
	if want := "Date: Sat, 02 Jan 2027 00:00:00 UTC" + rest; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestARenewedDatabaseHasOtherBytesAndTheSamePackages(t *testing.T) {
	dir := t.TempDir()
	const desc = "%FILENAME%\na-1-1-any.pkg.tar.zst\n\n%CSIZE%\n1\n\n%ARCH%\nany\n\n%SHA256SUM%\n"
	if err := os.Mkdir(filepath.Join(dir, "a-1-1"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "a-1-1/desc"), append([]byte(desc), append(bytes.Repeat([]byte("a"), 64), '\n')...), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"core.db.tar", "core.db.tar.gz", "core.db.tar.zst"} {
		path := filepath.Join(dir, name)
		if out, err := exec.Command("bsdtar", "-C", dir, "-caf", path, "a-1-1").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		original, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		once := renewed(t, policy.IndexPacman, original).Content
		twice := renewed(t, policy.IndexPacman, once)
		if bytes.Equal(once, original) || bytes.Equal(twice.Content, once) || !bytes.Equal(renewed(t, policy.IndexPacman, original).Content, once) {
			t.Errorf("%s: want other bytes after each renewal, and the same for the same file", name)
		}
		if isPlain := bytes.HasPrefix(once, original); isPlain != (name == "core.db.tar") {
			t.Errorf("%s: stays a plain archive: %t", name, isPlain)
		}
		var names []string
		err = twice.Read(nil, nil, func(e repoindex.Entry) error { names = append(names, e.Name); return nil })
		if err != nil || !slices.Equal(names, []string{"a"}) {
			t.Errorf("%s lists %q, %v", name, names, err)
		}
	}
}
