//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packageManager is a program with which users upgrade their machines.
type packageManager struct {
	format policy.IndexFormat
	// start sets up a new machine. It is called for each case, by several at a time.
	start func(t *testing.T, s machineSetup) userMachine
}

// machineSetup is what a user's machine has at first. It must see all paths as they are.
type machineSetup struct {
	programs    string   // directory with reprosign-verify
	certificate string   // file with the armored certificate of all sources
	fingerprint string   // of that certificate
	sources     []source // in the order of their priority
	installed   []string // package files
}

// source is a repository. Its name is the suite for apt, with the component main.
type source struct{ name, url string }

// userMachine is a machine with a package manager.
type userMachine struct {
	shell func(script string) *exec.Cmd // with reprosign-verify in PATH
	root  string                        // where the test finds what was unpacked
	state string                        // for --state; empty for the default

	update, upgrade string // scripts that get the indexes, and install all newer versions
}

// hostApt is the apt of this machine. It works in a directory, and needs no privilege.
var hostApt = packageManager{policy.IndexApt, startHostApt}

const hostAptConfig = `Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
APT::Architecture "amd64";
APT::Architectures { "amd64"; };
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Acquire::Languages "none";
Acquire::http::Proxy "DIRECT";
DPkg::Use-Pty "false";
DPkg::Options { "--root=%[1]s"; "--log=%[1]s/dpkg.log"; "%[2]s"; };
`

func startHostApt(t *testing.T, s machineSetup) userMachine {
	t.Helper()
	const force = "--force-not-root,architecture,unsafe-io,bad-path"
	w := &harness.Workspace{Dir: t.TempDir()}
	for _, dir := range []string{
		"etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg/updates", "var/log/apt",
	} {
		testkit.Check(t, os.MkdirAll(filepath.Join(w.Dir, dir), 0o755))
	}
	w.Write(t, "apt.conf", fmt.Sprintf(hostAptConfig, w.Dir, force))
	w.Write(t, "var/lib/dpkg/status", "")
	for _, from := range s.sources {
		w.Write(t, "etc/apt/sources.list.d/"+from.name+".list", fmt.Sprintf("deb [signed-by=%s] %s %s main\n", s.certificate, from.url, from.name))
	}
	w.Run(t, 0, append([]string{"dpkg", "--root=" + w.Dir, "--log=dpkg.log", force, "--install"}, s.installed...)...)
	return userMachine{
		shell: func(script string) *exec.Cmd {
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
			cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH="+s.programs+":"+os.Getenv("PATH"), "APT_CONFIG="+filepath.Join(w.Dir, "apt.conf"))
			return cmd
		},
		root:    w.Dir,
		state:   filepath.Join(w.Dir, "var/lib/reprosign-verify"),
		update:  "apt-get update",
		upgrade: "apt-get --yes upgrade",
	}
}

// verifier returns the script that runs a command of reprosign-verify.
func (m userMachine) verifier(args ...string) string {
	if m.state != "" {
		args = append(args, "--state", m.state)
	}
	return "reprosign-verify " + words.Shell(args...)
}
