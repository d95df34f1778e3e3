package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheAgentsUserCannotChooseWhatIsInABackup(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Root)
	f := newFixture(t)
	spool := filepath.Join(f.Dir, "state/rebuilder/spool")
	if err := errors.Join(os.RemoveAll(spool), os.Symlink(t.TempDir(), spool)); err != nil {
		t.Fatal(err)
	}
	if _, err := Write(t.Context(), f.Options); err != nil {
		t.Errorf("a link of the administrator: %v", err)
	}
	const agent = 60001
	if err := os.Chown(filepath.Dir(spool), agent, agent); err != nil {
		t.Fatal(err)
	}
	if _, err := Write(t.Context(), f.Options); err == nil || !strings.Contains(err.Error(), "is a link") {
		t.Errorf("a link of the agent: %v", err)
	}
}
