//go:build long

package repositories_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongDebian13InstallsOnlyWhatTheOperatorsBuilt(t *testing.T) {
	system := harness.InstallDebian(t, "trixie", "unattended-upgrades", "pacman-package-manager", "gpg", "curl")
	pacman7 := pacmanOf(system, "DownloadUser = alpm\n")
	apt3 := debianApt(system, "apt --yes upgrade")
	t.Run("pacman 7", func(t *testing.T) { checkInstalls(t, pacman7) })
	t.Run("pacman 7 with unusual indexes", func(t *testing.T) { tryUnusualIndexes(t, pacman7, longUnusualCases) })
	t.Run("apt 3", func(t *testing.T) { checkInstalls(t, apt3) })
	t.Run("apt 3 with unusual indexes", func(t *testing.T) { tryUnusualIndexes(t, apt3, longUnusualCases) })
	t.Run("unattended-upgrades", func(t *testing.T) { checkInstalls(t, debianApt(system, unattendedUpgrade)) })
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

// enterDebian runs the script $2 in the system $0, which sees the directory $1. It stays as it is:
// what the script writes goes to the directory changes.
const enterDebian = `mkdir -p work root
mount -t overlay -o "lowerdir=$0,upperdir=changes,workdir=work" overlay root
mount --rbind /dev root/dev
mount -t proc proc root/proc
mkdir -p "root$1"
mount --bind "$1" "root$1"
exec chroot root env -i PATH=/usr/sbin:/usr/bin sh -ec "$2"`

// debianApt is the apt of a Debian system, with its usual directories and users.
func debianApt(system, upgrade string) packageManager {
	return packageManager{policy.IndexApt, func(t *testing.T, s machineSetup) userMachine {
		t.Helper()
		dir := t.TempDir()
		changes := &harness.Workspace{Dir: filepath.Join(dir, "changes")}
		changes.Write(t, "etc/apt/apt.conf.d/99test", debianAptConfig)
		changes.Write(t, "etc/apt/sources.list", "")
		configureApt(t, changes, "/", s)
		shell := func(script string) *exec.Cmd {
			cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", enterDebian, system, os.TempDir(), script)
			cmd.Dir = dir
			return cmd
		}
		install := words.Shell("ln", "-s", filepath.Join(s.programs, "reprosign-verify"), "/usr/bin") +
			"; dpkg --add-architecture amd64; dpkg --install " + words.Shell(s.installed...)
		if out, err := shell(install).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		m := userMachine{shell: shell, root: changes.Dir, commands: aptCommands("apt", "/")}
		m.upgrade = upgrade
		return m
	}}
}
