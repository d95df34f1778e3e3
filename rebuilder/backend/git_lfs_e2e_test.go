//go:build e2e

package backend_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newLFSRepository commits files with the real Git LFS, which takes those that end in .bin.
func newLFSRepository(t *testing.T, files map[string]string) *gitsourcetest.Repository {
	t.Helper()
	r := gitsourcetest.New(t, map[string]string{"before.bin": "not in LFS\n"})
	r.Git("lfs", "install", "--local")
	r.Git("lfs", "track", "*.bin")
	r.Git("update-index", "--assume-unchanged", "before.bin")
	r.Commit(files)
	return r
}

// followLFSAdvice serves the files of a checkout, and adds the lines of the refusal to its build file.
func followLFSAdvice(t *testing.T, r *gitsourcetest.Repository, buildFile string) tagged {
	t.Helper()
	options := gitsource.Options{Untagged: true, Select: project.Selector("")}
	_, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir}, t.TempDir(), options)
	refusal, ok := errors.AsType[interface {
		error
		LinesToPaste() []string
	}](err)
	if !ok {
		t.Fatalf("got %v, want a refusal with lines to paste", err)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(r.Dir)))
	t.Cleanup(server.Close)
	lines := strings.ReplaceAll(strings.Join(refusal.LinesToPaste(), "\n"), "https://SERVER", server.URL)
	r.Commit(map[string]string{project.FileName: buildFile + lines})
	r.Tag("v1.2")
	return planOf(t, r, "v1.2", project.Options{Source: "hello"})
}

func TestE2EInputsStandInForLFSPointers(t *testing.T) {
	t.Parallel()
	const buildFile = `tarball: true
outputs: [all]
command: |
  test -z "$(git status --porcelain)"
  test "$(git describe --dirty)" = v1.2
  test -z "$(find . -name .git -prune -o -newermt "@$SOURCE_DATE_EPOCH" -print)"
  git cat-file blob HEAD:copy.bin | grep -q '^oid sha256:'
  cat 'd/-a #1.bin' copy.bin crlf.bin empty.bin before.bin lib/c.bin >seen
  tar -xzOf "$REPROSIGN_OUT/hello-1.2.tar.gz" hello-1.2/copy.bin hello-1.2/lib/c.bin >>seen
  git config --file ../system filter.lfs.process false # as where git-lfs is installed
  GIT_CONFIG_SYSTEM=$PWD/../system git archive HEAD >/dev/null
  echo changed >copy.bin
  git status --porcelain copy.bin >>seen
  mv seen all
`
	r := newLFSRepository(t, map[string]string{
		".gitattributes": "*.bin filter=lfs -text\ncrlf.bin text eol=crlf\n",
		"d/-a #1.bin":    "a\x00\n", "copy.bin": "a\x00\n", "crlf.bin": "b\n", "empty.bin": "",
	})
	r.Submodule("lib", newLFSRepository(t, map[string]string{"c.bin": "c\n"}))
	testkit.Check(t, os.WriteFile(filepath.Join(r.Dir, "lib/c.bin"), []byte("c\n"), 0o644)) // The submodule's clone has no filter.
	g := followLFSAdvice(t, r, buildFile)

	s := newFixture(t)
	s.built(g.backend(), g.job())
	const want = "a\x00\n" + "a\x00\n" + "b\n" + "not in LFS\n" + "c\n" + "a\x00\n" + "c\n" + " M copy.bin\n"
	if got := testkit.Must(os.ReadFile(filepath.Join(s.keep, "all"))); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestE2EAnInputOfAnotherSizeDoesNotStandInForAnLFSPointer(t *testing.T) {
	t.Parallel()
	r := newLFSRepository(t, map[string]string{"a.bin": "a"})
	pointer := r.Git("cat-file", "blob", "HEAD:a.bin") + "0\n"
	r.Git("update-index", "--cacheinfo", "100644", r.GitInput(pointer, "hash-object", "-w", "--stdin"), "a.bin")
	r.Git("update-index", "--assume-unchanged", "a.bin")
	r.Commit(nil)
	g := followLFSAdvice(t, r, "")
	wantRefusal(t, newFixture(t).run(g.backend(), g.job()), "does not have the 10 bytes")
}
