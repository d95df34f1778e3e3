//go:build e2e

package upgrade_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EEveryCommandAndFlagOfAReleasedVersionIsAccepted(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	for line := range strings.Lines(string(supported.read(t, "cli.txt"))) {
		command, flag, _ := strings.Cut(strings.TrimSpace(line), " --")
		flag, value, _ := strings.Cut(flag, " ")
		// Help comes first, so that no command begins its work. The flag comes
		// last: there it is refused exactly if it is unknown or takes a value.
		words := append(strings.Fields(command), "--help")
		want := "Usage:\n  " + command + " "
		if flag != "" {
			words = append(words, "--"+flag)
		}
		if value != "" {
			want = "flag needs an argument: --" + flag
		}
		out, _ := exec.CommandContext(t.Context(), filepath.Join(bin, words[0]), words[1:]...).CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Errorf("%s is not accepted as it was: %.200s", strings.TrimSpace(line), out)
		}
	}
}
