package backend

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

func TestWhatAnEnvironmentLacksIsNamedAndFinal(t *testing.T) {
	t.Parallel()
	for said, want := range map[string]string{
		"sh: 1: make: not found\n":                                                       "the program make,",
		"./x: line 3: cargo: command not found\n":                                        "the program cargo,",
		"make: cc: No such file or directory\nmake: *** [Makefile:2: a] Error 127\n":     "the program cc,",
		"/usr/bin/env: ‘node’: No such file or directory\n":                              "the program node,",
		"error: command 'x86_64-linux-gnu-gcc' failed: No such file or directory\n":      "the program x86_64-linux-gnu-gcc,",
		"ERROR Missing dependencies:\n\tcffi>=1.0; os_name=='posix'\n":                   "the Python package cffi>=1.0,",
		"/usr/bin/python3: No module named build\n":                                      "the Python module build,",
		"ModuleNotFoundError: No module named 'yaml'\n":                                  "the Python module yaml,",
		"ERROR: No matching distribution found for six\n":                                "the network",
		`go: x@v1: Get "https://example.org/x": dial tcp: lookup example.org` + "\n":     "the network",
		"go: reading file:///in/.go/proxy/example.org/x/@v/list: no such file\n":         "the network",
		"a.c:1:1: error: unknown type name\nmake: *** [Makefile:2: a] Error 1\n":         "",
		"sh: 1: optional: not found\n" + strings.Repeat("compiling\n", 300) + "failed\n": "",
	} {
		err := diagnoseMissing(&Site{Root: "/root"}, &project.Project{}, []byte(said), false)
		if want == "" && err != nil || want != "" && (OutcomeOf(err) != attest.BuildFailed || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want …%s…", said, err, want)
		}
	}
}

func TestAMessageAboutAnOldToolNamesTheFlagForANewerOne(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{"meson 1.3.0", "meson.build:1:0: ERROR: Meson version is 1.0.1 but project requires >= 1.3.0"},
		{"CMake 3.28", "  CMake 3.28 or higher is required.  You are running version 3.25.1"},
		{"Autoconf 2.72", "configure.ac:1: error: Autoconf version 2.72 or higher is required"},
		{"Automake 1.17", "configure.ac:2: error: require Automake 1.17, but have 1.16.5"},
		{"rustc 1.70", "error: package `a v1.0.0` cannot be built because it requires rustc 1.70 or newer"},
		{"a cargo for the edition 2024", "  this version of Cargo is older than the `2024` edition, and only supports"},
		{"a cargo for lock files of version 4", "  lock file version `4` was found, but this version of Cargo does not understand"},
		{"a newer node or npm", "npm ERR! code EBADENGINE"},
		{"the program scdoc", "meson.build:2:0: ERROR: Program 'scdoc' not found or not executable"},
		{"the library cairo", `meson.build:2:0: ERROR: Dependency "cairo" not found, tried pkgconfig`},
		{"the package ZLIB", "CMake Error at Find.cmake:230 (message):\n  Could NOT find ZLIB (missing: ZLIB_LIBRARY)"},
		{"the library popt", "  The following required packages were not found:\n\n   - popt"},
		{"the library popt", "/usr/bin/ld: cannot find -lpopt: No such file or directory"},
		{"pcre2", "configure: error: pcre2 library not found"},
		{"libpcap", "configure: error: Cannot find libpcap"},
		{"DocBook (docbook-xml and docbook-xsl)", `a2x: ERROR: "xmllint" --nonet --noout --valid "a.xml" returned non-zero exit status 4`},
		{"the program uv", "sh: 1: uv: not found"},
	} {
		err := diagnoseMissing(&Site{Root: "/root"}, &project.Project{}, []byte(c[1]+"\n"), false)
		if err == nil || !strings.Contains(err.Error(), "requires "+c[0]+",") || !strings.Contains(err.Error(), "--debian trixie") {
			t.Errorf("%q: got %v, want %s and the flag", c[1], err, c[0])
		}
	}
}

func TestAFailureAfterAWarningOfOldNodeNamesTheFlag(t *testing.T) {
	t.Parallel()
	err := adviseOnLog(errors.New("failed"), &project.Project{}, []byte("npm WARN EBADENGINE }\nTypeError: a.toSorted is not a function\n"))
	if !strings.Contains(err.Error(), "--debian trixie") {
		t.Errorf("got %v", err)
	}
}

func TestAnOutdatedCargoLockIsNamedWithTheCommandThatUpdatesIt(t *testing.T) {
	t.Parallel()
	for _, said := range []string{
		"error: cannot update the lock file /build/source/Cargo.lock because --locked was passed to prevent this\n",
		"error: the lock file /build/source/Cargo.lock needs to be updated but --locked was passed to prevent this\n",
	} {
		err := adviseOnLog(errors.New("failed"), &project.Project{}, []byte(said))
		if !strings.Contains(err.Error(), "cargo update --workspace") {
			t.Errorf("%q: got %v", said, err)
		}
	}
}
