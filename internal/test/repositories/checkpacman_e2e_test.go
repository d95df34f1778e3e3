//go:build e2e

package repositories_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EPacmanInstallsOnlyWhatTheOperatorsBuilt(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Capabilities)
	checkInstalls(t, pacmanOf("/", ""))
}

var pacmanCommands = commands{
	update:            "pacman -Sy",
	interruptedUpdate: "pacman -Sy", // it never runs a hook
	upgrade:           "pacman --noconfirm -Su",
	fullUpgrade:       "pacman --noconfirm -Suu",
	install:           "pacman --noconfirm -S",
	installFile:       "pacman --noconfirm -U",
	downloadOnly:      "--downloadonly",
}

var sigLevels = map[signedPart]string{
	signedIndex:    "PackageNever DatabaseRequired",
	signedPackages: "PackageRequired DatabaseOptional",
	signedNothing:  "Never",
}

// pacmanOf is the pacman of a root directory, with some lines for [options].
func pacmanOf(system, options string) packageManager {
	return packageManager{policy.IndexPacman, func(t *testing.T, s machineSetup) userMachine {
		t.Helper()
		p := harness.NewPacman(t)
		p.System = system
		p.Shared = []string{s.programs, s.workspace}
		p.Environ = append(p.Environ, "PATH=/usr/bin:"+s.programs)
		p.Run(t, 0, append([]string{"pacman", "--noconfirm", "-U"}, s.installed...)...)
		var sections strings.Builder
		certificates := map[string]string{}
		for _, from := range s.sources {
			fmt.Fprintf(&sections, "[%s]\nSigLevel = %s\nServer = %s\n", from.name, sigLevels[from.signed], from.url)
			certificates[from.key.Fingerprint()] = from.key.file
		}
		p.Configure(t, options+sections.String())
		p.Trust(t, certificates)
		return userMachine{
			shell: func(script string) *exec.Cmd {
				args := p.Enter("sh", "-ec", script)
				cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
				cmd.Env = p.Environ
				return cmd
			},
			root:     p.Dir,
			commands: pacmanCommands,
		}
	}}
}
