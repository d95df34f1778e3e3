//go:build e2e

package repositories_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// The releases of Debian on which the check is tested.
const (
	debian12 = "bookworm" // has apt 2.6
	debian13 = "trixie"   // has apt 3.0
)

// german is a locale that the systems of [debianSystem] have. With it, apt also downloads Translation-de.
const german = "de_DE.UTF-8"

// debianSystem returns the root directory of a minimal Debian system with some more packages, which all tests share.
func debianSystem(t *testing.T, release string, packages ...string) string {
	t.Helper()
	addLocale := `chroot "$1" localedef --inputfile=de_DE --charmap=UTF-8 ` + german
	include := strings.Join(append([]string{"locales"}, packages...), ",")
	return harness.SharedDebian(t, release, "--include="+include, "--customize-hook="+addLocale)
}

// enterDebian runs the script $2 in the system $0, which sees the directory $1. The system stays as it is:
// what the script writes goes to the directory changes. The script in the file mounts, if any, adds further mounts.
const enterDebian = `mkdir -p work root
mount -t overlay -o "lowerdir=$0,upperdir=changes,workdir=work" overlay root
mount --rbind /dev root/dev
mount -t proc proc root/proc
mkdir -p "root$1"
mount --bind "$1" "root$1"
test ! -e mounts || . ./mounts
exec chroot root env -i PATH=/usr/sbin:/usr/bin HOME=/root sh -ec "$2"`

// enterMachine returns the command that runs some lines in a system. The machine keeps its changes below dir.
func enterMachine(t *testing.T, system, dir string, lines ...string) *exec.Cmd {
	t.Helper()
	script := strings.Join(lines, "\n")
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", enterDebian, system, os.TempDir(), script)
	cmd.Dir = dir
	return cmd
}

// debianApt is the apt of a Debian system, with its usual directories and users. The program is apt or apt-get.
func debianApt(system, program string) packageManager {
	return packageManager{policy.IndexApt, func(t *testing.T, s machineSetup) userMachine {
		t.Helper()
		dir := harness.MemoryDir(t)
		changes := &harness.Workspace{Dir: filepath.Join(dir, "changes")}
		changes.Write(t, "etc/apt/sources.list", "") // the machine knows only the test's repositories
		configureApt(t, changes, "/", s)
		enter := func(lines ...string) *exec.Cmd { return enterMachine(t, system, dir, lines...) }
		if out, err := enter(firstCommands(s)...).CombinedOutput(); err != nil {
			t.Fatalf("setting up the machine: %v\n%s", err, out)
		}
		return userMachine{
			shell:    func(script string) *exec.Cmd { return enter(slices.Concat(s.environment, []string{script})...) },
			root:     changes.Dir,
			commands: aptCommands(program, "/"),
		}
	}}
}

// firstCommands returns the commands that give a Debian system its architectures and packages.
func firstCommands(s machineSetup) []string {
	lines := []string{
		words.Shell("ln", "-s", filepath.Join(s.programs, "reprosign-verify"), "/usr/bin"),
		"dpkg --add-architecture amd64", // the test's packages have this architecture on every host
	}
	if s.foreignArchitecture {
		lines = append(lines, "dpkg --add-architecture i386")
	}
	return append(lines, "dpkg --install "+words.Shell(s.installed...))
}
