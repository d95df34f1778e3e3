package gitsource_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestGitWorksInACopyOfTheCheckout(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"sha1", "sha256"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			library := gitsourcetest.New(t, map[string]string{"lib.c": "int x;\n"}, "--object-format="+format)
			r := gitsourcetest.New(t, hello, "--object-format="+format)
			testkit.Check(t, os.Symlink("bin/run", filepath.Join(r.Dir, "link")))
			r.Commit(map[string]string{"empty": "", "dos.txt": "a\r\n", "large": strings.Repeat("0123456789", 20000)})
			r.Submodule("vendor/lib", library)
			r.Tag("hello/v1.2")

			packed := fetch(t, r.Target("hello/v1.2"))
			tree, err := gitsource.Open(t.Context(), r.Head(), "hello/v1.2", packed.paths(), nil)
			testkit.Check(t, err)
			defer tree.Close()
			if !tree.Annotated || tree.Time.Unix() != gitsourcetest.Time || !slices.Equal(tree.Submodules, []string{"vendor/lib"}) {
				t.Errorf("got %+v", tree)
			}
			testkit.Check(t, fstest.TestFS(tree, "README", "bin/run", "link", "vendor/lib/lib.c"))

			copied := gitsourcetest.At(t, filepath.Join(t.TempDir(), "copy"))
			testkit.Check(t, exec.Command("cp", "-a", checkout(t, tree).Dir, copied.Dir).Run())
			checkModesAndTimes(t, copied.Dir)
			// This comes first, since it fails if the index has to be refreshed.
			copied.Git("diff-index", "--quiet", "HEAD")
			for command, want := range map[string]string{
				"describe --dirty":              "hello/v1.2",
				"status --porcelain":            "",
				"fsck --strict --full":          "",
				"-C vendor/lib fsck --strict":   "",
				"-C vendor/lib rev-parse HEAD":  library.Head(),
				"log --format=%H":               r.Head(),
				"ls-files --stage":              r.Git("ls-files", "--stage"),
				"ls-files --recurse-submodules": r.Git("ls-files", "--recurse-submodules"),
				"archive HEAD":                  r.Git("archive", "HEAD"),
			} {
				if got := copied.Git(strings.Fields(command)...); got != want {
					t.Errorf("git %s: got %.300q, want %.300q", command, got, want)
				}
			}
			writeFile(t, filepath.Join(copied.Dir, "README"), "HELLO\n")
			if got := copied.Git("describe", "--dirty"); got != "hello/v1.2-dirty" {
				t.Errorf("after a change: got %q", got)
			}
		})
	}
}

func checkModesAndTimes(t *testing.T, dir string) {
	t.Helper()
	testkit.Check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		testkit.Check(t, err)
		info, err := d.Info()
		testkit.Check(t, err)
		mode, at := fs.FileMode(0o644), int64(gitsourcetest.Time)
		switch {
		case d.IsDir():
			mode = fs.ModeDir | 0o755
		case path == "bin/run":
			mode = 0o755
		case path == "link":
			mode = fs.ModeSymlink | 0o777
		case d.Name() == "index":
			at++
		}
		if info.Mode() != mode || info.ModTime().Unix() != at {
			t.Errorf("%s: got %v at %d, want %v at %d", path, info.Mode(), info.ModTime().Unix(), mode, at)
		}
		return nil
	}))
}

func TestCheckoutHasALightweightTagAndOverwritesNothing(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{"caf\xe9": "Latin-1"})
	r.Git("tag", "v1")
	source := fetch(t, r.Dir)
	out := checkout(t, source.Tree)
	if got := out.Git("describe", "--tags", "--dirty"); got != "v1" || source.Annotated {
		t.Errorf("got %q, annotated %v", got, source.Annotated)
	}
	if got, err := fs.ReadFile(source, "caf\xe9"); err != nil || string(got) != "Latin-1" {
		t.Errorf("got %q, %v", got, err)
	}
	wantError(t, source.Checkout(t.Context(), out.Dir), nil, "not empty")
}
