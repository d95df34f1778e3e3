//go:build long

package main

import (
	"debug/buildinfo"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const readersOfHistory = `packages: [meson, python3-setuptools-scm]
tarball: true
python: true
outputs: [seen.txt]
command: |
  tar -xzOf "$REPROSIGN_OUT/hello-1.1.0.tar.gz" hello-1.1.0/AUTHORS hello-1.1.0/ChangeLog >seen.txt
  tar -xzOf "$REPROSIGN_OUT/hello-1.1.0-source.tar.gz" hello-1.1.0/VERSION >>seen.txt
  python3 -c 'import setuptools_scm; print("scm", setuptools_scm.get_version())' >>seen.txt
  meson setup ../meson
  meson dist -C ../meson --no-tests --formats gztar
  tar -tzf ../meson/meson-dist/*.gz >>seen.txt
`

func TestLongBuildGivesRealToolsTheHistory(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		".reprosign.yaml":   readersOfHistory,
		".gitattributes":    "VERSION export-subst\n",
		"VERSION":           "described $Format:%(describe:exclude=1.1.0)$\n",
		"meson.build":       "project('hello', version: '1.1.0')\n",
		"setup.cfg":         "[metadata]\nname = hello\n[files]\npackages = hello\n",
		"setup.py":          "import setuptools\nsetuptools.setup(setup_requires=['pbr'], pbr=True)\n",
		"hello/__init__.py": "",
	})
	r.Git("commit", "--allow-empty", "--author=Earlier <earlier@example.org>", "--message=Begin")
	r.Tag("1.0.0")
	r.Submodule("lib", gitsourcetest.New(t, map[string]string{"README": ""}))
	r.Tag("1.1.0")
	r.Tag("1.1.0.0rc1")
	shallow := t.TempDir()
	r.Git("clone", "--quiet", "--depth=1", "--branch=1.1.0", "--recurse-submodules", r.URL(), shallow)
	out := t.TempDir()
	buildLocally(t.Context(), t, io.Discard, "--no-environment=false", shallow+"@1.1.0", "--out", out).expect(t, failure.OK, "Downloading the history")
	seen := string(testkit.Must(os.ReadFile(filepath.Join(out, "seen.txt"))))
	for _, want := range []string{"Earlier <", "Developer <", "1.0.0\n-----\n\n* Begin", "described 1.0.0-1-g", "scm 1.1.0\n", "/lib/README"} {
		if !strings.Contains(seen, want) {
			t.Errorf("%q is missing in:\n%s", want, seen)
		}
	}
}

func TestLongBuildOfAnUntaggedSubdirectoryKeepsItsHistory(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{"it's [a]/cli/README": "", "Cargo.lock": "version = 3\n[[package]]\nname = 'cli'\nversion = '1.1.0'\n"})
	r.Tag("v1.0")
	r.Submodule("private", gitsourcetest.New(t, nil))
	r.Git("submodule", "deinit", "private")
	dir := filepath.Join(r.Dir, "it's [a]/cli")
	file := "skip_submodules: [../../private]\nlocks: [../../Cargo.lock]\noutputs: [out.txt]\ncommand: (git describe --dirty; git log --format=%an%d) >out.txt\n"
	testkit.Check(t, os.WriteFile(filepath.Join(dir, ".reprosign.yaml"), []byte(file), 0o644))
	out := t.TempDir()
	buildLocally(t.Context(), t, io.Discard, dir, "--version=1.1", "--out", out).expect(t, failure.OK, "cli 1.1 from HEAD")
	if got, err := os.ReadFile(filepath.Join(out, "out.txt")); string(got) != "v1.1\nDeveloper (HEAD, tag: v1.1)\nDeveloper (tag: v1.0)\n" {
		t.Errorf("got %q, %v", got, err)
	}

	testkit.Check(t, os.Symlink(filepath.Join(out, "out.txt"), filepath.Join(r.Dir, ".reprosign.yaml")))
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.Usage, "a link that leaves the checkout")
}

func TestLongBuildStampsGoProgramsAtTheTopAndBelowIt(t *testing.T) {
	t.Parallel()
	toolchain := "go 1.24\ntoolchain " + runtime.Version() + "\n"
	r := gitsourcetest.New(t, map[string]string{
		"go.mod":      "module example.org/hello\n" + toolchain,
		"main.go":     "package main\nfunc main() {}\n",
		"lib/lib.go":  "package lib\n",
		"cli/go.mod":  "module example.org/hello/cli\n" + toolchain + "require example.org/hello v1.0.0\nreplace example.org/hello => ../\n",
		"cli/main.go": "package main\nimport _ \"example.org/hello/lib\"\nfunc main() {}\n",
	})
	r.Tag("v1.0.0")
	commit := r.Commit(map[string]string{"README": ""})
	r.Tag("v1.1") // no version for go, which derives one from the earlier tag
	out := t.TempDir()
	for _, c := range []struct{ name, fragment, want string }{{"hello", "", "v1.0.1-0."}, {"cli", "#subdirectory=cli", "vcs.revision=" + commit}} {
		buildLocally(t.Context(), t, io.Discard, r.Target("v1.1")+c.fragment, "--out", out).expect(t, failure.OK)
		info := testkit.Must(buildinfo.ReadFile(filepath.Join(out, c.name+"_v1.1_linux_"+runtime.GOARCH))).String()
		if !strings.Contains(info, c.want) || !strings.Contains(info, "vcs.modified=false") {
			t.Errorf("%q is missing in:\n%s", c.want, info)
		}
	}
}
