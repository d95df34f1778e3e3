package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantClock checks what the image's console says about the clock, given timesyncd's marker.
func wantClock(t *testing.T, marker, want string) {
	t.Helper()
	// The functions read the image's version, which the os-release of this machine lacks.
	const script = `IMAGE_VERSION=1; . "$2"; show_clock "$1"`
	functions := testkit.Input("image/mkosi.extra/usr/lib/reprosign-host/functions")
	out, err := exec.Command("bash", "-c", script, "bash", marker, functions).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if !strings.HasPrefix(string(out), want) {
		t.Errorf("got %q, want %q", out, want)
	}
}

func TestTheImageWarnsOfATimeServerThatNeverAnsweredOrWasLost(t *testing.T) {
	t.Parallel()
	marker := filepath.Join(t.TempDir(), "synchronized")
	wantClock(t, marker, "warning: the clock is not synchronized")

	write(t, marker, "")
	// Under make test-future, stat and bash agree on the age of a file only if its time is a whole second.
	now := time.Now().Truncate(time.Second)
	for age, want := range map[time.Duration]string{
		0:             "the clock is synchronized",
		2 * time.Hour: "the clock is synchronized",
		4 * time.Hour: "warning: the clock has not been synchronized for three hours",
	} {
		testkit.Check(t, os.Chtimes(marker, time.Time{}, now.Add(-age)))
		wantClock(t, marker, want)
	}
}
