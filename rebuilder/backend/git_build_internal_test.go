package backend

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestAFailedBuildQuotesTheLineThatSaysWhy(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		"cc a.c\na.c:1:9: error: expected ';'\n    1 | int a\n      |      ^\nmake: *** [Makefile:2: a] Error 1\n": `"a.c:1:9: error: expected ','"`,
		"Traceback:\nValueError: no\n\nERROR Backend subprocess exited when trying to invoke build_sdist\n":        `"ValueError: no"`,
		"# hello\n./a.go:3:2: undefined: x\n":                  `"./a.go:3:2: undefined: x"`,
		"error: ignored\n" + strings.Repeat("a\n", 20) + "b\n": `"b"`,
	} {
		if err := quoteLog(sandbox.Result{ExitCode: 2}, &project.Project{}, []byte(log)); err == nil || !strings.Contains(err.Error(), "exit status 2 after "+want+";") {
			t.Errorf("got %v, want …%s…", err, want)
		}
	}
}
