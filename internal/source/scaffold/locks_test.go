package scaffold_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheErrorOfAMissingLockRepeatsTheCommandOfTheWarning(t *testing.T) {
	t.Parallel()
	for lock, f := range map[string]files{
		"Cargo.lock":        projects["crate without lock"].files,
		"package-lock.json": projects["yarn"].files,
		project.PythonLock:  projects["Python without lock"].files,
		"tools/nfpm/go.sum": {"go.mod": "module hello", ".goreleaser.yaml": "nfpms: [{formats: [deb]}]", "tools/nfpm/go.mod": "module nfpm"},
	} {
		t.Run(lock, func(t *testing.T) {
			tree := maps.Clone(f)
			file, err := scaffold.Generate(t.Context(), sourceOf(tree), scaffold.Options{Archives: noArchives})
			testkit.Check(t, err)
			_, command, _ := strings.Cut(strings.Join(file.Warnings, "\n"), "with the build file: ")
			if command == "" {
				t.Fatalf("no command in the warnings %q", file.Warnings)
			}
			advice := func() string {
				err := scaffold.AdviseOnMissingLocks(t.Context(), sourceOf(tree), errors.New("refused"))
				return strings.Join(failure.Advice(err), "\n")
			}
			tree[project.FileName] = string(file.Text)
			expect(t, advice(), "to write "+lock, command)
			tree[lock] = ""
			expect(t, advice(), "!to write")
		})
	}
}

func TestAMissingGoSumIsAWarning(t *testing.T) {
	t.Parallel()
	f := files{"go.mod": "module hello\ngo 1.21\nrequire example.org/a v1.0.0", ".goreleaser.yaml": ""}
	file, err := scaffold.Generate(t.Context(), sourceOf(f), scaffold.Options{Archives: noArchives})
	testkit.Check(t, err)
	expect(t, strings.Join(file.Warnings, "\n"), "go mod tidy")
}
