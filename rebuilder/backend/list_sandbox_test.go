package backend_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func examine(t *testing.T, level attest.Isolation) []health.Finding {
	t.Helper()
	cfg := sandboxtest.Config(sandboxtest.Dir(t))
	cfg.Level = level
	return backend.ExamineSandbox(t.Context(), settings.Rebuilder{Name: "alpha"}, sandboxtest.Open(t, cfg))
}

func TestFindingsSayWhatTheMachineDeniesTheSandbox(t *testing.T) {
	want := health.OK
	switch {
	case !testkit.Namespaces.Granted():
		want = health.Warning
	case !testkit.Capabilities.Granted():
		want = health.Note
	}
	findings := examine(t, sandbox.Auto)
	if got := health.Worst(findings); got != want {
		t.Errorf("got %+v, want the level %s", findings, want)
	}
	for _, f := range findings {
		if !strings.Contains(f.Advice, "; restart the rebuilder") {
			t.Errorf("got the advice %q, want a remedy and then a restart", f.Advice)
		}
	}
}

func TestAWeakerSandboxThatTheOperatorChoseIsOnlyNoted(t *testing.T) {
	testkit.Require(t, testkit.Root)
	if findings := examine(t, attest.IsolationUID); health.Worst(findings) != health.Note {
		t.Errorf("got %+v, want a note", findings)
	}
}
