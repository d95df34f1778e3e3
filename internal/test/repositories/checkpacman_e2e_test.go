//go:build e2e

package repositories_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EPacmanInstallsOnlyWhatTheOperatorsBuilt(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Namespaces)
	checkInstalls(t, pacmanOf("/", ""))
}

// pacmanOf is the pacman of a root directory, with some lines for [options].
func pacmanOf(system, options string) packageManager {
	return packageManager{policy.IndexPacman, func(t *testing.T, s machineSetup) userMachine {
		t.Helper()
		p := harness.NewPacman(t)
		p.System = system
		p.Shared = []string{s.programs, filepath.Dir(s.certificate)}
		p.Environ = append(p.Environ, "PATH=/usr/bin:"+s.programs)
		p.Run(t, 0, append([]string{"pacman", "--noconfirm", "-U"}, s.installed...)...)
		var sections strings.Builder
		for _, from := range s.sources {
			fmt.Fprintf(&sections, "[%s]\nSigLevel = PackageNever DatabaseRequired\nServer = %s\n", from.name, from.url)
		}
		p.Configure(t, options+sections.String())
		p.Trust(t, s.certificate, s.fingerprint)
		return userMachine{
			shell: func(script string) *exec.Cmd {
				args := p.Enter("sh", "-ec", script)
				cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
				cmd.Env = p.Environ
				return cmd
			},
			root:    p.Dir,
			update:  "pacman -Sy",
			upgrade: "pacman --noconfirm -Su",
		}
	}}
}
