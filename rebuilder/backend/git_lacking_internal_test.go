package backend

import (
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
		err := lacking(&Site{Root: "/root"}, &project.Project{}, []byte(said), false)
		if want == "" && err != nil || want != "" && (OutcomeOf(err) != attest.BuildFailed || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want …%s…", said, err, want)
		}
	}
}
