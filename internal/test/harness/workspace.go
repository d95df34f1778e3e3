package harness

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Workspace is a directory in which programs run as a publisher would run them.
type Workspace struct {
	Dir     string
	Environ []string
}

// NewWorkspace returns a directory with the reprosign command, the trust file, the index's
// certificate, and the keys of the publisher and of two admins.
func (a *Repository) NewWorkspace(t *testing.T) *Workspace {
	t.Helper()
	w := a.PrepareWorkspace(t)
	BuildCommand(t, w.Dir)
	return w
}

// PrepareWorkspace is like [Repository.NewWorkspace], but does not build the reprosign
// command.
func (a *Repository) PrepareWorkspace(t *testing.T) *Workspace {
	t.Helper()
	w := &Workspace{Dir: t.TempDir()}
	trust, err := a.Pinned.Encode()
	testkit.Check(t, err)
	w.Write(t, "trust.json", string(trust))
	w.Write(t, "certificate.asc", string(a.IndexCertificate.Armor()))
	for file, who := range map[string]string{"publisher.pem": "publisher publisher", "alice.pem": "admin admin-1", "bob.pem": "admin admin-2"} {
		testkit.Check(t, config.WriteKey(filepath.Join(w.Dir, file), evidencetest.Ed25519(who)))
	}
	w.Environ = append(slices.Concat(os.Environ(), a.PublisherEnv()), "LC_ALL=C", "PATH="+w.Dir+":"+os.Getenv("PATH"),
		"REPROSIGN_TRUST="+filepath.Join(w.Dir, "trust.json"))
	return w
}

// Write writes a file, and creates its directory.
func (w *Workspace) Write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(w.Dir, name)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	testkit.Check(t, err)
}

// Run runs a program in the workspace and returns its combined output. It fails the test
// unless the program exits with status.
func (w *Workspace) Run(t *testing.T, status int, args ...string) string {
	t.Helper()
	program := args[0]
	if program == "reprosign" {
		program = filepath.Join(w.Dir, program)
	}
	cmd := exec.CommandContext(t.Context(), program, args[1:]...)
	cmd.Dir, cmd.Env = w.Dir, w.Environ
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%s: %v, want exit status %d:\n%s", strings.Join(args, " "), err, status, out)
	}
	return string(out)
}

// KillAt runs reprosign with args, and kills it once it has printed the given text on its
// standard error. It fails the test if the command ends without printing that text, or has
// printed "error:" by then.
func (w *Workspace) KillAt(t *testing.T, text string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(w.Dir, "reprosign"), append(args, "--timeout="+testkit.Patience.String())...)
	cmd.Dir, cmd.Env = w.Dir, w.Environ
	stderr, err := cmd.StderrPipe()
	testkit.Check(t, errors.Join(err, cmd.Start()))
	printed := ""
	for lines := bufio.NewScanner(stderr); !strings.Contains(printed, text) && lines.Scan(); {
		printed += lines.Text() + "\n"
	}
	_, _ = cmd.Process.Kill(), cmd.Wait() // it has exited already, or Wait reports the signal
	if !strings.Contains(printed, text) || strings.Contains(printed, "error:") {
		t.Fatalf("%s did not wait with %q:\n%s", args[0], text, printed)
	}
}

// RunWaiting runs reprosign with args, and calls event as soon as the command has printed reason on its
// standard error. The command must then succeed.
func (w *Workspace) RunWaiting(t *testing.T, reason string, event func(), args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(w.Dir, "reprosign"), append(args, "--timeout="+testkit.Patience.String())...)
	cmd.Dir = w.Dir
	cmd.Env = w.Environ
	stderr, err := cmd.StderrPipe()
	testkit.Check(t, errors.Join(err, cmd.Start()))

	hasWaited := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		t.Log(lines.Text())
		if !hasWaited && strings.Contains(lines.Text(), reason) {
			hasWaited = true
			event()
		}
	}
	testkit.Check(t, cmd.Wait())
	if !hasWaited {
		t.Fatalf("%s did not wait with %q", args[0], reason)
	}
}

// PublisherEnv returns the variables with which reprosign connects as the publisher.
func (h *Installation) PublisherEnv() []string {
	name := h.Publisher.Name()
	return []string{
		"REPROSIGN_NAME=" + name,
		"REPROSIGN_NATS_URL=" + h.URL,
		"REPROSIGN_NATS_SEED=" + h.Seeds[bus.Identity{Role: bus.RolePublisher, Name: name}],
	}
}
