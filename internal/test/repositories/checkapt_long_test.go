//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongDebian13InstallsOnlyWhatTheOperatorsBuilt(t *testing.T) {
	system := harness.InstallDebian(t, "trixie", "unattended-upgrades", "pacman-package-manager", "gpg", "curl")
	pacman7 := pacmanOf(system, "DownloadUser = alpm\n")
	apt3 := upgradingWith(system, "apt --yes upgrade")
	t.Run("pacman 7", func(t *testing.T) { checkInstalls(t, pacman7) })
	t.Run("pacman 7 with unusual indexes", func(t *testing.T) { tryUnusualIndexes(t, pacman7, longUnusualCases) })
	t.Run("apt 3", func(t *testing.T) { checkInstalls(t, apt3) })
	t.Run("unattended-upgrades", func(t *testing.T) { checkInstalls(t, upgradingWith(system, unattendedUpgrade)) })
}

// unattendedUpgrade also prints the log in which the hook's messages end up. With --verbose, the
// program repeats that log only in some of its runs.
const unattendedUpgrade = `log=/var/log/unattended-upgrades/unattended-upgrades-dpkg.log
: >"$log"
trap 'cat "$log"' EXIT
unattended-upgrade`

const debianAptConfig = `APT::Update::Error-Mode "any";
Unattended-Upgrade {
	Origins-Pattern { "site=127.0.0.1"; };
	MinimalSteps "false";
	OnlyOnACPower "false";
	Skip-Updates-On-Metered-Connections "false";
};
`

// upgradingWith is the apt of a Debian system, whose user upgrades with a script.
func upgradingWith(system, upgrade string) packageManager {
	return packageManager{policy.IndexApt, func(t *testing.T, s machineSetup) userMachine {
		t.Helper()
		s.files = map[string]string{"etc/apt/apt.conf.d/99test": debianAptConfig}
		m := debianApt(system, "apt").start(t, s)
		m.upgrade = upgrade
		return m
	}}
}
