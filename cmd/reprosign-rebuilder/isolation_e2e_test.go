//go:build e2e

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// runOn runs the program on a machine, in a directory with the files of writeFiles, and returns what it printed.
func runOn(t *testing.T, machine sandboxtest.Machine, args ...string) string {
	t.Helper()
	cmd := machine.Command(t, "reprosign-rebuilder", args...)
	testkit.Check(t, writeFiles(cmd.Dir, testkit.Must(evidencetest.New(t, evidencetest.Options{}).Envelope.Encode())))
	cmd.Args = append(cmd.Args, "--name=rebuilder-1", "--policy=policy.json", "--key=key.pem", "--spool=spool", "--debian-enabled",
		"--nats-url=nats://127.0.0.1:1", "--nats-seed=seed",
		"--sandbox-work-dir", filepath.Join(cmd.Dir, "work"), "--packages-dir", filepath.Join(cmd.Dir, "packages"))
	for _, name := range []string{"key.pem", "seed", "work"} {
		testkit.Check(t, os.Chown(filepath.Join(cmd.Dir, name), machine.UID, machine.UID))
	}
	out, _ := cmd.CombinedOutput() // it fails at the seed, if not before
	return string(out)
}

func TestE2EAgentAndCheckSayWhatAMachineAllowsAndWhy(t *testing.T) {
	const (
		noWarning = `\Aerror: .*seed`
		complete  = `ok +isolation: bwrap\nok +build environments`
		confined  = `denied their capabilities.*bwrap-userns-restrict.*administrator`
		noSandbox = `no isolation works on this host: level userns: .*namespace.*(; |\nhint: )run this as root`
	)
	for name, c := range map[string]struct {
		machine      sandboxtest.Machine
		agent, check string
	}{
		"idle tunnels":             {sandboxtest.IdleTunnels, noWarning, complete},
		"container with 65536 ids": {sandboxtest.SmallContainer, noWarning, complete},
		"user":                     {sandboxtest.User, noWarning, `ok +isolation: userns\nok +build environments`},
		"user without namespaces":  {sandboxtest.UserWithoutNamespaces, `error: ` + noSandbox, `FAILED +isolation: ` + noSandbox},
		"user without subordinate ids": {
			sandboxtest.UserWithoutSubordinateIDs, noWarning, `ok +isolation: userns\nFAILED +build environments: .*usermod .* nobody`,
		},
		"root under AppArmor": {
			sandboxtest.ConfinedRoot,
			`WARN.*isolation is reduced.*` + confined,
			`ok +isolation: uid, .*\nFAILED +build environments: .*` + confined,
		},
		"user under AppArmor": {sandboxtest.ConfinedUser, noWarning, `ok +isolation: userns\nFAILED +build environments: .*` + confined},
		"root without namespaces": {
			sandboxtest.RootWithoutNamespaces,
			`WARN.*isolation is reduced.*level bwrap: .*namespace.*--privileged`,
			`ok +isolation: uid, .*level bwrap: .*namespace.*\nFAILED +build environments: .*--privileged`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for command, want := range map[string]string{"once": c.agent, "check": c.check} {
				if got := runOn(t, c.machine, command); !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("%s printed\n%s\nwant %s", command, got, want)
				}
			}
		})
	}
}
