//go:build e2e

package repositories_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A package that nobody rebuilt keeps reprepro's index from being signed until the
// admins exempt it; then apt takes it, trusting nothing but the index's certificate.
func TestE2EARepositoryOfRepreproReachesApt(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexAll, harness.Options{})
	w := a.NewWorkspace(t)
	w.Environ = append(w.Environ, "REPROSIGN_KEY="+filepath.Join(w.Dir, "publisher.pem"))
	hook := testkit.Path("deploy/hooks/reprepro-sign")
	w.Write(t, "conf/distributions", "Codename: stable\nArchitectures: amd64\nComponents: main\nSignWith: ! "+hook+"\n")
	w.Write(t, "driver/DEBIAN/control", "Package: driver\nVersion: 1\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A Person <person@example.org>\nDescription: drives\n")
	w.Run(t, 0, "dpkg-deb", "--root-owner-group", "--build", "driver", "driver_1_amd64.deb")

	const reprepro = 255 // its status after a hook that failed
	if out := w.Run(t, reprepro, "reprepro", "includedeb", "stable", "driver_1_amd64.deb"); !strings.Contains(out, "refused: pool/main/d/driver/driver_1_amd64.deb: no decision") {
		t.Errorf("the package is not named:\n%s", out)
	}
	soon := time.Now().AddDate(0, 0, 30).UTC().Format(time.DateOnly)
	w.Run(t, 0, "reprosign", "index", "exempt", "driver_1_amd64.deb", "--until", soon, "--reason", "its source is not public", "--key", "alice.pem", "--out", "e.json")
	w.Run(t, 0, "reprosign", "index", "exempt", "e.json", "--key", "bob.pem")
	w.Run(t, 0, "reprepro", "export", "stable")
	if out := w.Run(t, 0, "reprosign", "index", "check", "dists/stable/Release"); !strings.Contains(out, "0 of 1 package covered, 1 exempt") {
		t.Errorf("the verdict afterwards:\n%s", out)
	}

	w.Write(t, "apt/lists/partial/none", "")
	w.Write(t, "apt/archives/partial/none", "")
	w.Write(t, "apt/sources.list", fmt.Sprintf("deb [signed-by=%s/certificate.asc] file:%[1]s stable main\n", w.Dir))
	w.Write(t, "apt.conf", fmt.Sprintf(`Dir::State::lists "%[1]s/apt/lists"; Dir::State::status "/dev/null"; Dir::Cache "%[1]s/apt"; Dir::Etc::sourcelist "%[1]s/apt/sources.list";
Dir::Etc::sourceparts "/dev/null"; Dir::Etc::preferencesparts "/dev/null"; Dir::Etc::trusted "/dev/null"; Dir::Etc::trustedparts "/dev/null";
APT::Architecture "amd64"; APT::Architectures { "amd64"; }; APT::Sandbox::User "root"; APT::Update::Error-Mode "any"; Acquire::Languages "none";
`, w.Dir))
	w.Run(t, 0, "apt-get", "--config-file", "apt.conf", "update")
	w.Run(t, 0, "apt-get", "--config-file", "apt.conf", "download", "driver")
}
