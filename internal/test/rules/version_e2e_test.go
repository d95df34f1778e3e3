//go:build e2e

package rules_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The linker silently ignores -X for a variable that has moved.
func TestE2ETheVersionReachesThePrograms(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"Makefile", ".ci/dist"} {
		text, err := os.ReadFile(testkit.Path(script))
		testkit.Check(t, err)
		flag := regexp.MustCompile(`-X ` + module + `/\S+?=`).FindString(string(text))
		cmd := exec.CommandContext(t.Context(), "go", "run", "-ldflags", flag+"v1.2.3", module+"/cmd/reprosign-softhsm", "--version")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		got, err := cmd.Output()
		if want := "reprosign-softhsm version v1.2.3\n"; err != nil || string(got) != want {
			t.Errorf("with %q from %s: got %q and %v, want %q", flag, script, got, err, want)
		}
	}
}
