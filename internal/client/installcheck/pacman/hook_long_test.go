//go:build long

package pacman

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongHookFindsWhatPacman7Installs(t *testing.T) {
	runHookCases(t, harness.InstallDebian(t, "trixie", "pacman-package-manager", "curl", "mount"))
}
