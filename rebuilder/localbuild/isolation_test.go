package localbuild

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestMissingNamespacesAreNamedBeforeAnyBuild(t *testing.T) {
	var warning string
	m, err := openMachine(t.Context(), Options{Cache: t.TempDir(), Progress: func(e publisher.Event) { warning += e.Text }})
	namespaces := testkit.Namespaces.Granted()
	if !namespaces && !testkit.Root.Granted() {
		if !errors.Is(err, sandbox.ErrInsecure) || len(failure.Advice(err)) != 1 {
			t.Errorf("got %v with the advice %q, want a refusal with one piece of advice", err, failure.Advice(err))
		}
		return
	}
	testkit.Check(t, err)
	testkit.Check(t, m.close())
	if strings.Contains(warning, "level bwrap: ") == namespaces {
		t.Errorf("level %s has the warning %q", m.box.Level(), warning)
	}
	if advice := m.box.Report().Advice(); !strings.Contains(warning, advice) {
		t.Errorf("the warning %q lacks the advice %q", warning, advice)
	}
}
