package project_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/project"
)

type files = map[string]string

func read(content files) (*project.Project, error) {
	tree := fstest.MapFS{}
	for name, text := range content {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return project.Read(context.Background(), tree, project.NewestRules)
}

func mustRead(t *testing.T, content files) *project.Project {
	t.Helper()
	p, err := read(content)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want …%s…", err, want)
	}
}

var (
	digits = strings.Repeat("1", 64)
	image  = "example.org/builder@sha256:" + digits
	input  = "{url: 'https://example.org/data.bin?x=1', sha256: " + digits + "}"

	wholeFile = "name: hello\npackages: [make, gcc (>= 12)]\ncommand: |\n  make\n  make dist\noutputs: dist/*\ninputs:\n  - " + input + "\n"
)

func TestABuildFileMeansTheSameFromEveryEditor(t *testing.T) {
	for _, text := range []string{wholeFile, "\ufeff" + strings.ReplaceAll(wholeFile, "\n", "\r\n"), "# remark\n---\n" + wholeFile} {
		p := mustRead(t, files{project.FileName: text})
		if steps := p.Steps("hello", "1", nil); len(steps) != 1 || steps[0].Script != "make\nmake dist\n" {
			t.Errorf("%q: steps %q", text, steps)
		}
		if got := p.Packages(); !slices.Equal(got, []string{"gcc (>= 12)", "git", "make"}) {
			t.Errorf("%q: packages %q", text, got)
		}
		if len(p.Inputs) != 1 || p.Inputs[0].Name != "data.bin" || p.Inputs[0].SHA256.String() != digits {
			t.Errorf("%q: inputs %v", text, p.Inputs)
		}
	}
}

var badFiles = map[string]string{
	"name: a\ncomand: make":                            `line 2: unknown setting "comand"; expected checksums, command, `,
	"name: a\nname: b":                                 "line 2: ",
	"name: a\n---\nname: b":                            "line 3: a second YAML document",
	"outputs:\n\t- a":                                  "line 2: a tab is not allowed",
	"name: [a":                                         "line 1: ",
	"name:":                                            "name: it has no value",
	"name: ../a":                                       "is not a name",
	"- make":                                           "line 1: the file: expected settings such as",
	"name: &a b":                                       "anchors",
	"command: a\noutputs:\n  - a\n  - *.gz":            "line 4: ",
	"packages: gcc make":                               "is not a package",
	"image: example.org/builder:latest":                "line 1: image: ",
	"packages: [make]\nimage: " + image:                "both packages and image",
	"command: make":                                    "no outputs",
	"outputs: [a]":                                     "no command",
	"command: a\noutputs: [/etc/passwd]":               "leaves the checkout",
	"command: a\noutputs: [a/../../b]":                 "leaves the checkout",
	"command: a\noutputs: ['**/a']":                    "** is not supported",
	"command: a\noutputs: ['a[']":                      "syntax error",
	"command: \"a\\0\"\noutputs: [a]":                  "zero byte",
	"tarball: no":                                      "expected true or false",
	"tarball: false":                                   "nothing else to build",
	"python: true":                                     "no pyproject.toml",
	"go: {}":                                           "no go.mod",
	"inputs:\n  - url: https://example.org/a":          "line 2: inputs: each input requires url and sha256",
	"inputs:\n  - url: file:///etc/passwd":             "line 2: url: expected an https or http URL",
	"inputs:\n  - url: https://u:p@x.org/a":            "without user, password",
	"inputs:\n  - sha256: abc":                         "64 hexadecimal digits",
	"inputs:\n  - size: 1":                             `unknown setting "size"`,
	"inputs:\n  - name: " + digits + ".pack":           "reserved",
	"inputs: [" + input + ", " + input + "]":           "two inputs are named data.bin",
	"name: a\x00":                                      "not UTF-8",
	"a: " + strings.Repeat("[", 5000):                  "tokens, at most",
	strings.Repeat("#", project.MaxFile+1):             "larger than the limit",
	"packages: [" + strings.Repeat("aa,", 200) + "aa]": "entries, at most",
}

func TestABadBuildFileIsRefusedWithItsCause(t *testing.T) {
	for text, want := range badFiles {
		_, err := read(files{project.FileName: text})
		wantError(t, err, want)
		wantError(t, err, project.FileName)
	}
	_, err := read(files{".reprosign.yml": "name: a"})
	wantError(t, err, "rename it to .reprosign.yaml")
}

func requiring(list string) files {
	return files{"pyproject.toml": "[build-system]\nrequires = [" + list + "]\n[project]\nname = 'Hello.World'\nversion = '1.2rc1'\n"}
}

func TestTheEnvironmentHasOnlyWhatTheTreeRequires(t *testing.T) {
	const python = "git python3-build python3-wheel "
	for _, c := range []struct {
		tree files
		want string
	}{
		{files{"README": ""}, "git"},
		{files{project.FileName: "# nothing"}, "git"},
		{files{project.FileName: "image: " + image, "setup.py": "import setuptools"}, ""},
		{files{"pyproject.toml": "[tool.ruff]", "setup.cfg": "[flake8]\nname = x", "setup.py": "print('installs hooks')"}, "git"},
		{files{"pyproject.toml": "[project]\nname = 'a'\n[tool.uv]\npackage = false"}, "git"},
		{files{"pyproject.toml": "[", project.FileName: "python: false"}, "git"},
		{files{"setup.py": "import setuptools", project.FileName: "command: make\noutputs: a"}, "git"},
		{files{"setup.py": "import setuptools", project.FileName: "packages: [gettext]"}, python + "gettext python3-setuptools"},
		{files{"setup.py": "import setuptools\nsetuptools.setup(setup_requires=['pbr>=2.0.0'], pbr=True)"}, python + "python3-pbr python3-setuptools"},
		{files{"setup.py": "import setuptools\nsetup(setup_requires=[\n 'a_b[c]', # 'no'\n \"Babel\"])"}, python + "python3-a-b python3-babel python3-setuptools"},
		{files{"setup.cfg": "[metadata]\r\nname = a\r\n[options]\r\nsetup_requires =\r\n  setuptools_scm\r\nx = y"}, python + "python3-setuptools python3-setuptools-scm"},
		{files{"setup.py": "from setuptools import *\nsetup(ext_modules=[])"}, python + "build-essential python3-dev python3-setuptools"},
		{requiring(`"flit_core >=3.2,<4"`), python + "flit"},
		{requiring(`"hatchling", "hatch-vcs", "tomli; python_version < '3.11'"`), python + "python3-hatch-vcs python3-hatchling"},
		{requiring(`"poetry-core>=1.0.0", "pdm-backend", "python-dateutil"`), python + "python3-dateutil python3-pdm-backend python3-poetry-core"},
		{requiring(`"Cython"`), python + "build-essential cython3 python3-dev"},
	} {
		want := strings.Fields(c.want)
		slices.Sort(want)
		if got := mustRead(t, c.tree).Packages(); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", c.tree, got, want)
		}
	}
}

func TestABuildToolThatIsTooOldIsNamed(t *testing.T) {
	list := buildenv.List{Packages: []buildenv.Package{{Name: "python3-setuptools", Version: "1:66.1-1+deb12u2"}}}
	for asked, enough := range map[string]bool{
		"": true, ">=61": true, ">= 66.1.0": true, "<90,>=9": true, "==66.*": true, "!=70.0": true, ">=70.0rc1; os_name == 'nt'": true,
		">=77": false, ">=66.1.1,<90": false, "[core] ~= 70.0": false, " (>=100)": false,
	} {
		err := mustRead(t, requiring(`"setuptools`+asked+`"`)).CheckVersions(list)
		if !enough {
			wantError(t, err, "python3-setuptools 1:66.1-1+deb12u2 of the build environment is too old")
		} else if err != nil {
			t.Errorf("%s: %v", asked, err)
		}
	}
}

func TestAReleaseMustHaveTheTreesNameAndVersion(t *testing.T) {
	renamed := requiring("")
	renamed[project.FileName] = "name: other"
	for _, c := range []struct {
		tree                     files
		source, version, differs string
	}{
		{files{"README": ""}, "anything", "1", ""},
		{files{project.FileName: "name: hello"}, "hello", "1", ""},
		{files{project.FileName: "name: hello"}, "Hello", "1", "source"},
		{files{"go.mod": "module example.org/hello/v2\ngo 1.26\n"}, "hello", "2", ""},
		{files{"go.mod": "module example.org/hello/v2\ngo 1.26\n"}, "v2", "2", "source"},
		{files{"setup.cfg": "[metadata]\nname: hello"}, "other", "1", "source"},
		{files{"pyproject.toml": "[build-system]\n[tool.poetry]\nname = 'hello'"}, "other", "1", "source"},
		{requiring(""), "hello-world", "1.2.0-rc1", ""},
		{requiring(""), "hello", "1.2rc1", "source"},
		{requiring(""), "hello-world", "1.2", "version"},
		{renamed, "other", "1.2rc1", "source"},
	} {
		err := mustRead(t, c.tree).CheckRelease(c.source, c.version)
		found, ok := errors.AsType[*packaging.Contradiction](err)
		if c.differs == "" && err != nil || c.differs != "" && (!ok || found.What != c.differs) {
			t.Errorf("%q as %s %s: got %v, want a contradiction of %q", c.tree, c.source, c.version, err, c.differs)
		}
	}
	p := mustRead(t, files{})
	wantError(t, p.CheckRelease("../a", "1"), "is not a name")
	wantError(t, p.CheckRelease("a", "1/../../2"), "cannot be a part of a file name")
}

func TestTheTarballDoesNotTakeTheNameOfTheSdist(t *testing.T) {
	for want, tree := range map[string]files{"a-1.tar.gz": {}, "a-1-source.tar.gz": requiring("")} {
		if got := mustRead(t, tree).Steps("a", "1", nil)[0].Args[0]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzBuildFile(f *testing.F) {
	f.Add(wholeFile)
	for text := range badFiles {
		f.Add(text[:min(len(text), 200)])
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := read(files{project.FileName: text})
		if err == nil && len(p.Steps("a", "1", nil)) == 0 {
			t.Error("accepted, but nothing is built")
		}
	})
}

func FuzzPythonMetadata(f *testing.F) {
	f.Add(requiring(`"a[b]>=1.0,<2"`)["pyproject.toml"], "[options]\nsetup_requires =\n  a", "setuptools.setup(name='a', setup_requires=['b'])")
	f.Fuzz(func(t *testing.T, pyproject, setupCfg, setupPy string) {
		p, err := read(files{"pyproject.toml": pyproject, "setup.cfg": setupCfg, "setup.py": setupPy})
		if err != nil {
			return
		}
		if err := apt.CheckPackages(p.Packages()); err != nil {
			t.Error(err)
		}
	})
}

func TestATextThatRebuildersCouldReadDifferentlyIsRefusedUnderAllRules(t *testing.T) {
	for text, want := range map[string]string{
		"outputs: a\ncommand: |\n  a\r  b\n":      "carriage return",
		"outputs: a\ncommand: 'a\n\ufeff b'\n":    "byte-order mark",
		"outputs: a\r\ncommand: |\r\n  a\x01\r\n": "control character",
		"\xff\xfe#\x00\x00\xdc\x00\xdc":           "cannot be decoded",
		"outputs: a\ncommand: |\n  a\x01\n":       "",
		"# \ufffd\r\n":                            "",
	} {
		for rules := project.OldestRules; rules <= project.NewestRules; rules++ {
			_, err := project.Read(t.Context(), fstest.MapFS{project.FileName: {Data: []byte(text)}}, rules)
			if want != "" {
				wantError(t, err, want)
			} else if err != nil {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}
