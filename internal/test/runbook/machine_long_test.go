//go:build long

package runbook_test

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// machine is a machine of a testInstallation. REPROSIGN_CONFIG names the config.toml in its
// directory.
type machine struct {
	*harness.Machine

	dir string // where init or join has put the machine's part of the installation
}

func newMachine(guide *harness.Guide, name, dir string) *machine {
	m := &machine{Machine: guide.Machines[name], dir: dir}
	m.Env = []string{"REPROSIGN_CONFIG=" + dir + "/config.toml"}
	// Builds see /usr. With its own /usr/src, one machine can build different files than
	// the others.
	m.Mounts = "mkdir -p /srv/src\nmount --bind /srv/src /usr/src\n"
	return m
}

// start starts the machine's processes, and waits until they are ready. Interrupt stops them.
func (m *machine) start(t *testing.T) {
	t.Helper()
	m.Start(t, "reprosign run "+m.dir)
	m.Ready(t)
}

// result is the combined output and the exit status of a script.
type result struct {
	script string
	output string
	status int
}

func (r result) String() string {
	return fmt.Sprintf("$ %s\n%sexit status %d", r.script, r.output, r.status)
}

// try runs a script that may fail. With go test -v, it shows what the user would see.
func (m *machine) try(t *testing.T, script string) result {
	t.Helper()
	r := m.execute(t, script)
	t.Logf("on %s:\n%v", m.Name, r)
	return r
}

// await repeats a script until it gives the result that [result.want] would accept.
func (m *machine) await(t *testing.T, script string, status int, texts ...string) result {
	t.Helper()
	var r result
	testkit.Await(t, "a result on "+m.Name, func() error {
		r = m.execute(t, script)
		return r.check(status, texts)
	})
	t.Logf("on %s:\n%v", m.Name, r)
	return r
}

func (m *machine) execute(t *testing.T, script string) result {
	t.Helper()
	var output bytes.Buffer
	shell := m.Command(script)
	shell.Stdout, shell.Stderr = &output, &output
	testkit.Check(t, shell.Start())
	watchdog := time.AfterFunc(testkit.Patience, func() {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // The script may have ended just now.
	})
	_ = shell.Wait() // The result has the exit status.
	r := result{script: script, output: output.String(), status: shell.ProcessState.ExitCode()}
	if !watchdog.Stop() {
		t.Fatalf("on %s, a script did not end:\n%v\n%s", m.Name, r, m.Guide.LogTails())
	}
	return r
}

// anyStatus stands for an exit status that the test does not check.
const anyStatus = -1

// want ends the test unless the script had this exit status and printed all texts. A text that
// begins with "!" must be absent.
func (r result) want(t *testing.T, status int, texts ...string) result {
	t.Helper()
	testkit.Check(t, r.check(status, texts))
	return r
}

func (r result) check(status int, texts []string) error {
	if status != anyStatus && r.status != status {
		return fmt.Errorf("want exit status %d:\n%v", status, r)
	}
	for _, text := range texts {
		text, unwanted := strings.CutPrefix(text, "!")
		printed := strings.Contains(r.output, text)
		if printed && unwanted {
			return fmt.Errorf("the output should not contain %q:\n%v", text, r)
		}
		if !printed && !unwanted {
			return fmt.Errorf("the output lacks %q:\n%v", text, r)
		}
	}
	return nil
}
