//go:build e2e

package backend_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
)

func TestE2EFilesHaveTheLineEndingsOfAClone(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		".gitattributes": "* eol=crlf\nb eol=lf\n", "-a a": "a\n", "b": "b\n",
		project.FileName: `outputs: [all]
command: |
  git diff-index --exit-code HEAD
  test -z "$(find . -name .git -prune -o -newermt "@$SOURCE_DATE_EPOCH" -print)"
  cat ./-a* b lib/c plain/d >all
`,
	})
	r.Submodule("lib", gitsourcetest.New(t, map[string]string{".gitattributes": "c text eol=crlf\n", "c": "c\n"}))
	r.Submodule("plain", gitsourcetest.New(t, map[string]string{"d": "d\n"}))
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{Source: "hello"})
	s := newFixture(t)
	s.built(g.backend(), g.job())
	const want = "a\r\nb\nc\r\nd\n"
	if got, err := os.ReadFile(filepath.Join(s.keep, "all")); string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
