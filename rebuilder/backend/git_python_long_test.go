//go:build long

package backend_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongAProjectWithHatchlingGetsTheBytesOfItsOwnBuild(t *testing.T) {
	t.Parallel()
	files := map[string]string{"pyproject.toml": builtWith("hatchling.build", `"hatchling"`), "hello/__init__.py": "", ".gitignore": ""}
	for i := range 100 { // PKG-INFO comes after them
		files[fmt.Sprintf("hello/m%d.py", i)] = ""
	}
	r := gitsourcetest.New(t, files)
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{})
	s := newFixture(t)
	report := s.built(g.backend(), g.job())
	if !slices.ContainsFunc(report.Artifacts, func(a attest.Artifact) bool { return a.Kind == packaging.Sdist }) {
		t.Errorf("no sdist among %v", report.Artifacts)
	}
	own := exec.CommandContext(t.Context(), "/usr/bin/python3", "-m", "hatchling", "build")
	own.Dir = r.Dir
	own.Env = []string{}
	testkit.Check(t, own.Run())
	for _, name := range []string{"hello-1.2.tar.gz", "hello-1.2-py2.py3-none-any.whl"} {
		want, err := os.ReadFile(filepath.Join(r.Dir, "dist", name))
		testkit.Check(t, err)
		if got, err := os.ReadFile(filepath.Join(s.keep, name)); !bytes.Equal(got, want) {
			t.Errorf("%s differs: %v", name, err)
		}
	}
}

func TestLongAnSdistWithTheCurrentTimeIsNormalizedWhateverItsBackend(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"pyproject.toml": builtWith("flit_core", ""), "flit_core.py": smallBackend})
	s := newFixture(t)
	s.built(g.backend(), g.job())
	all := members(t, filepath.Join(s.keep, "hello-1.2.tar.gz"))
	for _, h := range all {
		if !h.ModTime.Equal(all[0].ModTime) || h.Uid != 0 {
			t.Errorf("%+v is not normalized", h)
		}
	}
}

func TestLongABackendSeesDirectoriesInOrder(t *testing.T) {
	t.Parallel()
	files := map[string]string{
		"pyproject.toml": builtWith("small", ""),
		"small.py":       smallBackend + "import glob, os\nseen = lambda: ''.join(glob.glob('?') + os.listdir()[1:7])",
	}
	for _, name := range "abcdef" {
		files[string(name)] = ""
	}
	g := hello(t, files)
	s := newFixture(t)
	s.built(g.backend(), g.job())
	if got := inWheel(t, s, "seen"); got != "abcdefabcdef" {
		t.Errorf("it saw %s", got)
	}
}

func TestLongTheEnvironmentGivesOnlyWhatNoWheelGives(t *testing.T) {
	t.Parallel()
	small := serveWheel(t, "small-1-py3-none-any", "Requires-Dist: hatchling\n", map[string]string{"small.py": "import hatchling" + smallBackend})
	g := hello(t, map[string]string{
		"pyproject.toml": builtWith("small", `"small"`),
		project.FileName: "locks: [pylock.toml]",
		"pylock.toml":    lockHead + small.locked() + serveWheel(t, "pathspec-99-py3-none-any", "", nil).locked(),
	})
	s := newFixture(t)
	s.built(g.backend(), g.job())
	if got := inWheel(t, s, "seen"); !strings.Contains(got, "hatchling-") || !strings.Contains(got, "pathspec-99") || strings.Contains(got, "pip-") {
		t.Errorf("the back-end saw %s", got)
	}
}

func TestLongAFaultyPythonBuildSaysWhatToDo(t *testing.T) {
	t.Parallel()
	needsDep := builtWith("small", `"dep>=2"`)
	for want, change := range map[string]map[string]string{
		"the wheel is empty":                     {"small.py": strings.Replace(smallBackend, `wheel.writestr("seen", seen())`, "", 1)},
		"not leave out project.dependencies":     {"pyproject.toml": builtWith("small", "") + "dependencies = ['six']"},
		"'absent>=1' | uv pip compile":           {"small.py": smallBackend + "get_requires_for_build_wheel = lambda settings: ['absent>=1']"},
		`"ValueError: unknown setting", perhaps`: {"small.py": "raise ValueError('unknown setting')"},
		"no wheels of dep>=2":                    {"pyproject.toml": needsDep, project.FileName: serveWheel(t, "dep-1-py3-none-any", "", nil).input()},
		"for the build's Python and machine":     {"pyproject.toml": needsDep, project.FileName: serveWheel(t, "dep-2-py3-none-win32", "", nil).input()},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			files := map[string]string{"pyproject.toml": builtWith("small", ""), "small.py": smallBackend}
			maps.Copy(files, change)
			g := hello(t, files)
			if err := newFixture(t).run(g.backend(), g.job()).Err; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestLongNoVersionOfSetuptoolsSilentlyLeavesOutTypes(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"pyproject.toml": "[project]\nname = 'hello'\nversion = '1.2'", "src/hello/__init__.py": "", "src/hello/py.typed": ""})
	s := newFixture(t)
	if err := s.run(g.backend(), g.job()).Err; err == nil {
		inWheel(t, s, "hello/py.typed")
	} else if !strings.Contains(err.Error(), "leave out py.typed") {
		t.Error(err)
	}
}
