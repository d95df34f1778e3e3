package localbuild

import (
	"os"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAWorkDirectoryThatAKilledRunLeftIsRemoved(t *testing.T) {
	o := Options{Cache: t.TempDir()}
	killed := testkit.Must(lockMachine(t.Context(), o))
	testkit.Check(t, os.Mkdir(killed.scratch, 0o700))
	dir := testkit.Must(killed.newOutsideWorkDir(t.TempDir()))
	testkit.Check(t, killed.lock.Close(), ClearCache(t.Context(), o))
	if _, err := os.Stat(dir); err == nil {
		t.Errorf("%s is left", dir)
	}
}
