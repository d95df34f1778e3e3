package rules_test

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheLayoutListsEachFolderBelowInternal(t *testing.T) {
	t.Parallel()
	page := string(testkit.Must(os.ReadFile(testkit.Path("docs/develop/layout.md"))))
	_, tree, _ := strings.Cut(page, "## Below internal\n\n```text\n")
	tree, _, _ = strings.Cut(tree, "```")
	var listed []string
	var group string
	for line := range strings.Lines(tree) {
		name := strings.Fields(line)[0]
		if strings.HasSuffix(name, "/") {
			group, name = name, ""
		}
		listed = append(listed, strings.TrimSuffix(group+name, "/"))
	}

	internal := os.DirFS(testkit.Path("internal"))
	folders := slices.Concat(testkit.Must(fs.Glob(internal, "*")), testkit.Must(fs.Glob(internal, "*/*")))
	folders = slices.DeleteFunc(folders, func(name string) bool {
		return !testkit.Must(fs.Stat(internal, name)).IsDir() || strings.HasPrefix(name, "test/") || strings.HasSuffix(name, "/testdata")
	})
	slices.Sort(folders)
	if diff := cmp.Diff(folders, listed); diff != "" {
		t.Errorf("docs/develop/layout.md differs from the tree (-tree +page):\n%s", diff)
	}
}
