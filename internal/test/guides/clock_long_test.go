//go:build long

package guides_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withClock builds the guide's programs with the simulated clock of internal/test/clock. It returns
// the directory with the layers that give a machine this clock.
func withClock(t *testing.T, g *harness.Guide) string {
	t.Helper()
	clock := filepath.Join(g.Dir, "clock")
	harness.Succeed(t, "", nil, "go", "run", testkit.Path("internal/test/clock"), clock)
	linked := testkit.Path("bin/.test-clock") + "/" // kept, so that the next run need not link
	harness.Succeed(t, "", nil, "go", "build", harness.NoDebugger, "-overlay", filepath.Join(clock, "overlay.json"), "-o", linked, testkit.Path("cmd/..."))
	harness.Succeed(t, "", nil, "cp", "-R", "--remove-destination", linked+".", filepath.Join(g.Dir, "bin"))
	return clock
}

// setClock sets the time for the programs that start from now on.
func setClock(t *testing.T, g *harness.Guide, now time.Time) {
	t.Helper()
	ahead := fmt.Appendf(nil, "%+d", int64(time.Until(now).Seconds()))
	testkit.Check(t, os.WriteFile(filepath.Join(g.Dir, "clock/etc/faketimerc"), ahead, 0o644))
}
