//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

func TestE2EAClientOfAReleasedVersionKeepsItsSettings(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	for _, installation := range []string{"machines", "rollback"} {
		t.Run(installation, func(t *testing.T) {
			t.Parallel()
			eachWith(t, installation, func(t *testing.T, then released) {
				c := servedClient(t, then, today, then.outside(t))
				c.wantStatus(t, then.read(t, "status.json"))
			})
		})
	}
}

func TestE2EAClientOfAReleasedVersionVerifiesItsNextPackage(t *testing.T) {
	t.Parallel()
	eachManager(t, func(t *testing.T, c client, m manager) {
		c.wantUpgraded(t, m, "1.2")
	})
}

func TestE2EAClientOfAReleasedVersionVerifiesWithTheIndexThatItHas(t *testing.T) {
	t.Parallel()
	eachManager(t, func(t *testing.T, c client, m manager) {
		c.wantVerified(t, m, m.reinstall)
		c.wantInstalled(t, m, "1.1")
	})
}

func TestE2EAClientOfAReleasedVersionRefusesAPackageWithoutEvidence(t *testing.T) {
	t.Parallel()
	eachManager(t, func(t *testing.T, c client, m manager) {
		sum := attest.SHA256(contentOf(t, c.outside, "dist/1.2/"+m.nextFile)).String()
		testkit.Check(t, os.Remove(c.served(m, sum[:2]+"/"+sum+".json")))
		c.wantRefused(t, m, "evidence is missing")
	})
}

func TestE2EAClientOfAReleasedVersionRemembersTheNewestPolicy(t *testing.T) {
	t.Parallel()
	eachManager(t, func(t *testing.T, c client, m manager) {
		c.Run(t, 0, "reprosign-verify", "refresh")
		before := enabledIn(t, []byte(c.Run(t, 0, "reprosign-verify", "status", "--output", "json")))
		first := contentOf(t, c.Dir, "root/trust/trust.json") // the user gave it to enable
		testkit.Check(t, os.WriteFile(c.served(m, "trust.json"), first, 0o644))
		c.Run(t, 0, "reprosign-verify", "refresh")
		after := enabledIn(t, []byte(c.Run(t, 0, "reprosign-verify", "status", "--output", "json")))
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("enabled repositories (-before +after):\n%s", diff)
		}
		c.wantUpgraded(t, m, "1.2")
	})
}

// enabled is what reprosign-verify status says of a repository, without what depends on the date.
type enabled struct {
	Name, Manager, Location, Suite, Log string
	Operators, Threshold, Policy        int
	Witnessed, Warn                     bool
	Allowed                             []string
}

func enabledIn(t *testing.T, status []byte) []enabled {
	t.Helper()
	var document struct{ Repositories []enabled }
	testkit.Check(t, json.Unmarshal(status, &document))
	return document.Repositories
}

// manager is a package manager of the client. Its scripts install the package hello.
type manager struct {
	name      string
	nextFile  string // of version 1.2, which the client has not seen
	upgrade   string // gets the newest index first
	reinstall string // gets no index
}

var managers = []manager{
	{"apt", "hello_1.2-1_all.deb", "apt-get update; apt-get --yes install hello", "apt-get --yes install --reinstall hello"},
	{"pacman", "hello-1.2-1-any.pkg.tar.zst", "pacman --noconfirm -Sy hello", "pacman --noconfirm -S hello"},
}

// eachManager runs a test for each package manager of each released client, on a copy of its own.
func eachManager(t *testing.T, test func(t *testing.T, c client, m manager)) {
	t.Helper()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "machines", func(t *testing.T, then released) {
		for _, m := range managers {
			t.Run(m.name, func(t *testing.T) {
				t.Parallel()
				test(t, servedClient(t, then, today, then.outside(t)), m)
			})
		}
	})
}

// client is a user's machine on which a released version enabled the checks at install time.
// Only reprosign-verify is today's: state and hooks are as that version wrote them.
type client struct {
	*harness.Pacman

	outside string // see [released.outside]
}

// servedClient lays out the client, and serves it the repositories in the directory outside.
func servedClient(t *testing.T, then released, today, outside string) client {
	t.Helper()
	c := client{harness.NewPacman(t), outside}
	then.unpack(t, "client.tar.gz", c.Dir)
	program := filepath.Join(today, "reprosign-verify")
	harness.Succeed(t, c.Dir, nil, "cp", program, "usr/local/bin")
	c.Shared = []string{"/usr/share/dpkg"}
	c.shareSimulatedClock()

	// The state names the port of then, which another test may have now. A proxy leaves the state as it is.
	proxy := postgrestest.Address(t)
	serve(t, proxy, filepath.Join(outside, "www"))
	c.Environ = append(c.Environ, "http_proxy=http://"+proxy)
	return c
}

// shareSimulatedClock gives the client the clock of .ci/future, if the test has that. With the
// real clock it would refuse the indexes that are signed during the test.
func (c client) shareSimulatedClock() {
	const offset = "/etc/faketimerc"
	if _, err := os.Stat(offset); err != nil {
		return
	}
	c.Shared = append(c.Shared, offset, "/etc/ld.so.preload", "/usr/local/lib")
	c.Environ = append(c.Environ, "NO_FAKE_STAT=1", "FAKE_UTIME=0")
}

// served returns the path of a file among the evidence of a repository.
func (c client) served(m manager, name string) string {
	return filepath.Join(c.outside, "www", m.name, "reprosign/releases", name)
}

// wantStatus checks that status prints the settings and the last refusal that it printed before.
func (c client) wantStatus(t *testing.T, before []byte) {
	t.Helper()
	now := []byte(c.Run(t, 0, "reprosign-verify", "status", "--output", "json"))
	wiretest.WantMembers(t, "status", before, now)
	if diff := cmp.Diff(enabledIn(t, before), enabledIn(t, now)); diff != "" {
		t.Errorf("enabled repositories (-then +now):\n%s", diff)
	}
}

// wantUpgraded checks that the newest package is verified and installed, and has this version.
func (c client) wantUpgraded(t *testing.T, m manager, version string) {
	t.Helper()
	c.wantVerified(t, m, m.upgrade)
	c.wantInstalled(t, m, version)
}

// wantVerified checks that the hook verifies the package that a script installs.
func (c client) wantVerified(t *testing.T, m manager, script string) {
	t.Helper()
	said := c.Run(t, 0, "sh", "-ec", script)
	if !strings.Contains(said, "1 package from example-"+m.name+", built by at least 2 operators") {
		t.Errorf("%s did not verify the package:\n%s", script, said)
	}
}

// wantRefused checks that an upgrade fails for this reason, and installs nothing.
func (c client) wantRefused(t *testing.T, m manager, reason string) {
	t.Helper()
	args := c.Enter("sh", "-ec", m.upgrade)
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = c.Environ
	said, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("%s succeeded", m.upgrade)
	}
	if !strings.Contains(string(said), reason) {
		t.Errorf("%s did not say %q:\n%s", m.upgrade, reason, said)
	}
	c.wantInstalled(t, m, "1.1")
}

// wantInstalled checks the file of the package. In machines, its first two words come from the locked dependencies.
func (c client) wantInstalled(t *testing.T, m manager, version string) {
	t.Helper()
	want := "hello world " + version + "\n"
	if got := string(contentOf(t, c.Dir, "opt/hello-"+m.name)); got != want {
		t.Errorf("%s has installed %q, want %q", m.name, got, want)
	}
}
