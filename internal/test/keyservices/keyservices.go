// Package keyservices runs key services, servers that keep signing keys and sign with them,
// on loopback for the long tests: a real Vault server, and moto, which imitates AWS.
package keyservices

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Shell returns a command that runs script. [harness.Machine.Command] runs it on a
// simulated machine, and [Local] on the test's own machine.
type Shell func(script string) *exec.Cmd

// Local is a [Shell] with a minimal environment, so that it inherits no credentials or
// proxy settings.
func Local(script string) *exec.Cmd {
	shell := exec.Command("sh", "-ec", script)
	shell.Env = []string{"PATH=/usr/bin:/bin"}
	return shell
}

// Run runs a script, and returns its standard output without surrounding white space. It
// fails the test if the script fails.
func (s Shell) Run(t *testing.T, script string) string {
	t.Helper()
	var stderr bytes.Buffer
	command := s(script)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// serve starts a server that runs until stop is called or the test ends. It waits until the script probe succeeds.
func (s Shell) serve(t *testing.T, commandLine, probe string) (stop func()) {
	t.Helper()
	log := testkit.Must(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()
	server := s("exec " + commandLine)
	server.Stdout = log
	server.Stderr = log
	testkit.Check(t, server.Start())
	stop = func() {
		_ = server.Process.Kill() // It may have been stopped already.
		_ = server.Wait()
	}
	t.Cleanup(stop)
	testkit.Await(t, "the start of "+commandLine, func() error {
		if err := s(probe).Run(); err != nil {
			return fmt.Errorf("%w\n%s", err, testkit.Must(os.ReadFile(log.Name())))
		}
		return nil
	})
	return stop
}

// findProgram returns a program from PATH, or from where .ci/setup installs its package.
func findProgram(t *testing.T, condaPackage, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err == nil {
		return path
	}
	path = filepath.Join(testkit.Must(os.UserCacheDir()), "reprosign", condaPackage, "bin", program)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: .ci/setup long installs %s", err, condaPackage)
	}
	return path
}

// freePort returns a port of 127.0.0.1. Hold [harness.LockPorts] until a server listens on it.
func freePort() int {
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	return int(netip.MustParseAddrPort(listener.Addr().String()).Port())
}

// InstallPrograms makes the key programs, through which the signer reaches key services,
// appear in /usr/lib/reprosign for commands that m runs later, as if reprosign's package
// were installed.
func InstallPrograms(t *testing.T, m *harness.Machine) {
	t.Helper()
	lib := t.TempDir()
	Shell(Local).Run(t, fmt.Sprintf("chmod 755 %[1]s\ninstall -D -t %[1]s/reprosign %[2]s/*", lib, testkit.Path("deploy/key-programs")))
	m.Mounts += "mount -t overlay -o lowerdir=" + lib + ":/usr/lib none /usr/lib\n"
}
