package cmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
)

// workshop is a directory in which programs run as a publisher would run them.
type workshop struct {
	dir     string
	environ []string
}

func (a *archive) newWorkshop(t *testing.T) *workshop {
	t.Helper()
	w := a.prepareWorkshop(t)
	buildCommand(t, w.dir)
	return w
}

// prepareWorkshop returns a workshop that lacks only the command.
func (a *archive) prepareWorkshop(t *testing.T) *workshop {
	t.Helper()
	w := &workshop{dir: t.TempDir()}
	trust, err := a.pinned.Encode()
	if err != nil {
		t.Fatal(err)
	}
	w.write(t, "trust.json", string(trust))
	w.write(t, "certificate.asc", string(a.certificate.Armor()))
	for file, who := range map[string]string{"publisher.pem": "publisher publisher", "alice.pem": "admin admin-1", "bob.pem": "admin admin-2"} {
		if err := config.WriteKey(filepath.Join(w.dir, file), evidencetest.Ed25519(who)); err != nil {
			t.Fatal(err)
		}
	}
	name := a.Publisher.Name()
	w.environ = append(os.Environ(), "LC_ALL=C", "PATH="+w.dir+":"+os.Getenv("PATH"),
		"REPROSIGN_NAME="+name, "REPROSIGN_NATS_URL="+a.url, "REPROSIGN_NATS_SEED="+a.seeds[bus.Identity{Role: bus.RolePublisher, Name: name}],
		"REPROSIGN_TRUST="+filepath.Join(w.dir, "trust.json"))
	return w
}

func (w *workshop) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(w.dir, name)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a program and wants this exit status.
func (w *workshop) run(t *testing.T, status int, args ...string) string {
	t.Helper()
	program := args[0]
	if program == "reprosign" {
		program = filepath.Join(w.dir, program)
	}
	cmd := exec.CommandContext(t.Context(), program, args[1:]...)
	cmd.Dir, cmd.Env = w.dir, w.environ
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%s: %v, want exit status %d:\n%s", strings.Join(args, " "), err, status, out)
	}
	return string(out)
}
