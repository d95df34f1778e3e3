//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

func TestE2ESubmitAsksAtATerminalBeforeItPassesOverABuildSystem(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	r := gitsourcetest.New(t, map[string]string{"configure.ac": "AC_INIT"})
	next := func(tag string) {
		r.Commit(map[string]string{"NEWS": tag})
		r.Tag(tag)
	}
	answer := func(text string, status int, asked bool, flags ...string) {
		t.Helper()
		command := words.Shell(append([]string{"./reprosign", "submit", r.Dir, "--suite", evidencetest.Suite, "--no-environment"}, flags...)...)
		out := u.workspace.Run(t, status, "sh", "-c", `echo "$1" | script --quiet --return --command "$2" /dev/null`, "sh", text, command)
		if strings.Contains(out, "cannot be replaced") != asked {
			t.Errorf("asked: got %t, want %t:\n%s", !asked, asked, out)
		}
	}
	next("v1")
	answer("", failure.Failed, true)
	answer("yes", failure.OK, true)
	answer("no", failure.OK, false) // it continues that release
	next("v2")
	answer("no", failure.OK, false, "--yes")
	next("v3")
	u.submit(t, failure.OK, "contains no configure", r.Dir)
	r.Commit(map[string]string{".reprosign.yaml": "name: hello"})
	next("v4")
	answer("no", failure.OK, false)
}
