//go:build e2e

package sandbox_test

import (
	"io"
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// finish lets the build end, which must be alive.
func (a *agent) finish(t *testing.T) {
	t.Helper()
	if _, err := io.WriteString(a.in, "\n"); err != nil {
		t.Fatal(err)
	}
	if got := a.line(t); got != "done" {
		t.Errorf("the build said %q", got)
	}
	if err := a.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func TestE2EAgentsOfOneHostWithDefaultSettingsLeaveEachOthersBuildsAlone(t *testing.T) {
	testkit.Require(t, testkit.Root)
	for _, level := range isolated(t) {
		for what, locks := range map[string][2]string{
			"with one directory of locks": func() [2]string { d := sandboxtest.Dir(t); return [2]string{d, d} }(),
			"with nothing in common":      {sandboxtest.Dir(t), sandboxtest.Dir(t)},
		} {
			t.Run(string(level)+" "+what, func(t *testing.T) {
				first := startAgent(t, level, sandboxtest.Dir(t), locks[0])
				second := startAgent(t, level, sandboxtest.Dir(t), locks[1])
				if first.uid == second.uid {
					t.Errorf("two builds run as uid %s", first.uid)
				}
				// Each ends what is left of its own build while the other's still runs.
				second.finish(t)
				third := startAgent(t, level, sandboxtest.Dir(t), locks[1])
				first.finish(t)
				third.finish(t)
			})
		}
	}
}
