//go:build long

package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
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

// A package that nobody rebuilt keeps reprepro's index from being signed until the
// admins exempt it; then apt takes it, trusting nothing but the index's certificate.
func TestLongARepositoryOfRepreproReachesApt(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexAll, houseOptions{})
	w := a.newWorkshop(t)
	w.environ = append(w.environ, "REPROSIGN_KEY="+filepath.Join(w.dir, "publisher.pem"))
	hook := testkit.Path("deploy/hooks/reprepro-sign")
	w.write(t, "conf/distributions", "Codename: stable\nArchitectures: amd64\nComponents: main\nSignWith: ! "+hook+"\n")
	w.write(t, "driver/DEBIAN/control", "Package: driver\nVersion: 1\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A Person <person@example.org>\nDescription: drives\n")
	w.run(t, 0, "dpkg-deb", "--root-owner-group", "--build", "driver", "driver_1_amd64.deb")

	const reprepro = 255 // its status after a hook that failed
	if out := w.run(t, reprepro, "reprepro", "includedeb", "stable", "driver_1_amd64.deb"); !strings.Contains(out, "refused: pool/main/d/driver/driver_1_amd64.deb: no decision") {
		t.Errorf("the package is not named:\n%s", out)
	}
	soon := time.Now().AddDate(0, 0, 30).UTC().Format(time.DateOnly)
	w.run(t, 0, "reprosign", "index", "exempt", "driver_1_amd64.deb", "--until", soon, "--reason", "its source is not public", "--key", "alice.pem", "--out", "e.json")
	w.run(t, 0, "reprosign", "index", "exempt", "e.json", "--key", "bob.pem")
	w.run(t, 0, "reprepro", "export", "stable")
	if out := w.run(t, 0, "reprosign", "index", "check", "dists/stable/Release"); !strings.Contains(out, "0 of 1 package covered, 1 exempt") {
		t.Errorf("the verdict afterwards:\n%s", out)
	}

	w.write(t, "apt/lists/partial/none", "")
	w.write(t, "apt/archives/partial/none", "")
	w.write(t, "apt/sources.list", fmt.Sprintf("deb [signed-by=%s/certificate.asc] file:%[1]s stable main\n", w.dir))
	w.write(t, "apt.conf", fmt.Sprintf(`Dir::State::lists "%[1]s/apt/lists"; Dir::State::status "/dev/null"; Dir::Cache "%[1]s/apt"; Dir::Etc::sourcelist "%[1]s/apt/sources.list";
Dir::Etc::sourceparts "/dev/null"; Dir::Etc::preferencesparts "/dev/null"; Dir::Etc::trusted "/dev/null"; Dir::Etc::trustedparts "/dev/null";
APT::Architecture "amd64"; APT::Architectures { "amd64"; }; APT::Sandbox::User "root"; APT::Update::Error-Mode "any"; Acquire::Languages "none";
`, w.dir))
	w.run(t, 0, "apt-get", "--config-file", "apt.conf", "update")
	w.run(t, 0, "apt-get", "--config-file", "apt.conf", "download", "driver")
}
