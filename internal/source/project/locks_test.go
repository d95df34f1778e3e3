package project_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/source/project"
)

func TestLocksMustBeKnownFilesOfTheCommit(t *testing.T) {
	for name, want := range map[string]string{
		"../Cargo.lock": "outside",
		".git/a.txt":    "line 1: locks: expected the path",
		"a/*.txt":       "without wildcards",
		"uv.lock":       "uv export",
		"Gemfile.lock":  "no known lock file",
		"./Cargo.lock":  "Cargo.lock: the commit has no such lock file",
		"tools/a.sum":   "tools/a.mod",
	} {
		tree := lockfiletest.Tree(lockfiletest.Files{project.FileName: "locks: [" + name + "]"})
		if _, err := project.Read(t.Context(), tree, project.Rules2); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
		if _, err := project.Read(t.Context(), tree, project.Rules1); !strings.Contains(fmt.Sprint(err), `"locks"`) {
			t.Errorf("with rules 1: got %v, want an unknown setting", err)
		}
	}
}
