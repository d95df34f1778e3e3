//go:build e2e

package guides_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// awaitSuccess repeats a script until it succeeds.
func awaitSuccess(t *testing.T, m *harness.Machine, script string) {
	t.Helper()
	testkit.Await(t, script, func() error {
		if out, err := m.Command(script).CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})
}

// awaitOutput repeats a script on a machine until it prints a text.
func awaitOutput(t *testing.T, m *harness.Machine, script, text string) {
	t.Helper()
	testkit.Await(t, text, func() error {
		out, _ := m.Command(script).CombinedOutput() // Only the text counts.
		if !strings.Contains(string(out), text) {
			return fmt.Errorf("%s\n%s", out, m.Guide.LogTails())
		}
		return nil
	})
}

// awaitPrinted is [awaitOutput] for tests that run their scripts through a function.
func awaitPrinted(t *testing.T, run func(string) string, script, text string) {
	t.Helper()
	testkit.Await(t, text, func() error {
		if out := run(script + " 2>&1 || true"); !strings.Contains(out, text) {
			return fmt.Errorf("%s: %s", script, out)
		}
		return nil
	})
}
