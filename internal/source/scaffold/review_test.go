package scaffold_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func expectFinding(t *testing.T, found []scaffold.Finding, want string) {
	t.Helper()
	if scaffold.Doubtful(found) != (want != "") || !strings.Contains(fmt.Sprint(found), want) {
		t.Errorf("got %v, want %q", found, want)
	}
}

func TestReviewSaysWhatIsPassedOverOrRefused(t *testing.T) {
	t.Parallel()
	goWith := func(name, text string) files {
		return files{"go.mod": "module example.org/hello\ngo 1.26.0\n", "main.go": "package main", name: text}
	}
	for _, c := range []struct {
		files files
		want  string
	}{
		{files{"README": "", "Makefile": "all:"}, ""},
		{files{"configure.ac": ""}, "contains no configure"},
		{files{"configure.ac": "", ".reprosign.yaml": "name: hello"}, "move .reprosign.yaml away"},
		{files{"configure.ac": "", ".reprosign.yaml": "tarball: true"}, ""},
		{files{"configure.ac": "", ".reprosign.yaml": "command: a\noutputs: [a]"}, ""},
		{files{"Makefile": "dist: all"}, "make dist"},
		{files{"lib/configure.ac": ""}, "#subdirectory=lib"},
		{files{"package.json": npmPackage(`"main": "a.js"`)}, "npm pack"},
		{files{"package.json": npmPackage(`"main": "a.js", "private": true`)}, ""},
		{files{"Cargo.toml": cargoToml}, ".crate"},
		{files{"hello.gemspec": ""}, "no gem"},
		{goWith("Makefile", "go build -ldflags=-s"), ""},
		{goWith("Makefile", `go build -ldflags "-X '$(PKG)/build.Version=$(V)'"`), "Makefile is ignored"},
		{goWith("Makefile", "gox -osarch 'linux/amd64 darwin/arm64'"), "other platforms"},
		{goWith(".goreleaser.yml", ""), ".goreleaser.yml is ignored"},
		{files{"meson.build": "project('a', meson_version: '1', version: '1.1')", ".reprosign.yaml": "tarball: true"}, `version "1.1"`},
		{files{"CMakeLists.txt": "project(a\n VERSION 1.1)", ".reprosign.yaml": "tarball: true"}, `version "1.1"`},
		{files{"CMakeLists.txt": "project(a VERSION 1.2.0)", ".reprosign.yaml": "tarball: true"}, ""},
		{files{"pyproject.toml": pyproject}, ""},
		{files{"pyproject.toml": pyproject + "dependencies = ['a @ https://example.org/a']"}, "dependency on a URL"},
		{files{"setup.py": "import setuptools; ext_modules"}, "linux_x86_64"},
		{files{"reprosign.yaml": "command: a"}, "reprosign.yaml is not used"},
		{files{".Reprosign.YAML": ""}, "is not used"},
		{files{".reprosign.toml": "command = 'a'"}, "is not used"},
		{files{".github/reprosign.yml": "locks: [a]"}, "is not used"},
		{files{"reprosign.toml": "trust = 'trust.json'", ".github/workflows/reprosign.yml": "on: push"}, ""},
	} {
		s := sourceOf(c.files)
		p, err := project.Read(t.Context(), s.Tree, project.NewestRules)
		testkit.Check(t, err)
		expectFinding(t, scaffold.Review(s, p.Summary(), ""), c.want)
	}
}

func TestReviewFindsABuildFileThatIsOnlyInTheCheckout(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{".reprosign.yaml": "the tag does not", ".reprosign.yml": "rename it"} {
		dir := t.TempDir()
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), []byte("command: a"), 0o644))
		expectFinding(t, scaffold.Review(sourceOf(nil), project.Summary{}, dir), want)
	}
}

func TestInspectFindsWrongVersionsAndMissingFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		members files
		want    string
	}{
		{"a.tgz", files{"package/package.json": npmPackage(`"main": "./lib"`), "package/lib/index.js": ""}, ""},
		{"a.tgz", files{"package/package.json": npmPackage(`"exports": {".": "./a.mjs"}`)}, `lacks "a.mjs"`},
		{"a.tgz", files{"package/package.json": `{"version": "0.0.0-development"}`}, "0.0.0-development"},
		{"a.tgz", files{"package/package.json": npmPackage(`"dependencies": {"b": "workspace:*"}`)}, "nobody can install"},
		{"a.tar.gz", files{"a/package.json": `{"version": "7", "private": true}`}, ""},
		{"a.tar.gz", files{"a/configure": "PACKAGE_VERSION='UNKNOWN'\n"}, "UNKNOWN"},
		{"a.tar.gz", files{"a/PKG-INFO": "Metadata-Version: 2.1\nName: a\nLicense-Expression: MIT\n"}, "License-Expression"},
		{"a.crate", files{"a/Cargo.toml": "[package]\nversion = '1.1.0'"}, "1.1.0"},
		{"a-1.2-dirty.zip", nil, "-dirty"},
		{"a-1.2-cp311-cp311-linux_x86_64.whl", nil, "PyPI refuses"},
		{"a-1.2-cp311-cp311-manylinux_2_28_x86_64.whl", nil, ""},
		{"A.b-1.2-py3-none-any.whl", nil, "not normalized"},
	} {
		expectFinding(t, scaffold.Inspect(packedAs(t, c.name, c.members), c.name, "1.2"), c.want)
	}
}

func TestInspectPointsOutOldPythonTools(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{"2.1": "old build tools", "2.4": "[]"} {
		built := packedAs(t, "a.tar.gz", files{"a/PKG-INFO": "Metadata-Version: " + version + "\n"})
		expect(t, fmt.Sprint(scaffold.Inspect(built, "a.tar.gz", "1.2")), want)
	}
}

// packedAs returns a directory with one tarball.
func packedAs(t *testing.T, name string, members files) fs.FS {
	t.Helper()
	var packed strings.Builder
	z := gzip.NewWriter(&packed)
	w := tar.NewWriter(z)
	testkit.Check(t, errors.Join(w.AddFS(sourceOf(members).Tree), w.Close(), z.Close()))
	return sourceOf(files{name: packed.String()}).Tree
}

func TestInspectPointsOutAnEmptyChangeLog(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "empty ChangeLog", "1.2": "[]"} {
		built := packedAs(t, "a.tar.gz", files{"a/ChangeLog": text})
		expect(t, fmt.Sprint(scaffold.Inspect(built, "a.tar.gz", "1.2")), want)
	}
}
