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
		"Gemfile.lock":  "not a known lock file",
		"./Cargo.lock":  "Cargo.lock: the commit has no such lock file",
		"tools/a.sum":   "tools/a.mod",
	} {
		tree := lockfiletest.Tree(lockfiletest.Files{project.FileName: "locks: [" + name + "]"})
		if _, err := project.Read(t.Context(), tree, project.NewestRules); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

func TestNPMMayUseOtherRegistriesSinceRules3(t *testing.T) {
	tree := lockfiletest.Tree(lockfiletest.Files{
		project.FileName: "command: npm ci\noutputs: [a]\nlocks: [package-lock.json]",
		"package-lock.json": `{"lockfileVersion": 3, "packages": {"node_modules/a":
			{"version": "1.0.0", "resolved": "https://example.org/a.tgz", "integrity": "sha1-qUqP5cyxm6YcTAhz05Hph5gvu9M="}}}`,
	})
	for rules, want := range map[project.Rules]string{2: "", 3: "all", 4: "all", 5: "all"} {
		p, err := project.Read(t.Context(), tree, rules)
		if err != nil {
			t.Fatal(err)
		}
		env, _ := p.Locks.Offline("/in", "/scratch")
		if got := env["npm_config_allow_remote"]; got != want {
			t.Errorf("rules %v: got %q, want %q", rules, got, want)
		}
	}
}
