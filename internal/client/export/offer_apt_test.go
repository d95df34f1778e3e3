package export_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// aptMachine is a customer's apt, which keeps its configuration and its state below root.
type aptMachine struct {
	t    *testing.T
	root string
}

// newAptMachine returns a machine without sources, and the offer of a page that a web server of the test serves.
func newAptMachine(t *testing.T, a *admins) (aptMachine, export.Offer) {
	m := aptMachine{t, t.TempDir()}
	for _, dir := range []string{"etc/apt/sources.list.d", "etc/apt/apt.conf.d", "var/lib/apt/lists", "var/cache/apt"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(m.root, dir), 0o755))
	}
	writeAt(t, m.root+"/var/lib/dpkg/status", nil)
	writeAt(t, m.root+"/apt.conf", []byte(`Dir "`+m.root+`";`))
	server := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(a.dir, export.WebDir))))
	t.Cleanup(server.Close)
	return m, a.exportWeb(export.Options{URLs: []string{server.URL}}).Offers[0]
}

// run runs a line with the machine's /etc/apt, and returns its output.
func (m aptMachine) run(line string) string {
	m.t.Helper()
	shell := exec.Command("sh", "-c", strings.ReplaceAll(line, "/etc/apt", m.root+"/etc/apt"))
	shell.Dir = m.t.TempDir()
	shell.Env = []string{"PATH=" + os.Getenv("PATH"), "APT_CONFIG=" + m.root + "/apt.conf"}
	out, err := shell.CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// wantEntries checks that apt can read its sources, and that they are in exactly the files in want.
func (m aptMachine) wantEntries(want string) {
	m.t.Helper()
	m.run("apt-get indextargets")
	if got := strings.TrimSpace(m.run("ls /etc/apt/sources.list.d")); got != want {
		m.t.Errorf("apt has the sources %q, want %q", got, want)
	}
}

func TestTheFirstLineForAptKeepsItsFileOnlyIfAptCanReadIt(t *testing.T) {
	t.Parallel()
	for name, download := range map[string]string{
		// An apt before 2.3.10 takes each word of the key for a fingerprint, and refuses it like this.
		"a key that apt does not understand": "Types: deb\nURIs: " + repositoryURL + "\nSuites: stable\nComponents: main\nSigned-By: BEGIN PGP\n",
		"an error page":                      "<!doctype html>\n<title>Not found</title>\n",
	} {
		t.Run(name, func(t *testing.T) {
			a := newProject(t, "widget")
			m, offer := newAptMachine(t, a)
			m.run(offer.Install[0])
			m.wantEntries("widget.sources")
			writeAt(t, filepath.Join(a.dir, "web/install/widget.sources"), []byte(download))
			m.run(offer.Install[0])
			m.wantEntries("")
		})
	}
}

func TestAMachineThatRunsBothKindsOfLinesForAptKeepsItsFirstEntry(t *testing.T) {
	t.Parallel()
	m, offer := newAptMachine(t, newProject(t, "widget"))
	m.run(offer.OldApt[0])
	m.run(offer.Install[0])
	m.wantEntries("widget.list")

	m.run("rm /etc/apt/sources.list.d/widget.list")
	m.run(offer.Install[0])
	m.run(offer.OldApt[0])
	m.wantEntries("widget.sources")
}

func TestTheLineForUnattendedUpgradesAddsOnePatternWhateverTheDistributionIsCalled(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"stable": "stable", `a";b,c='`: "a??b?c??"} {
		a := newProject(t, "my.widget")
		a.changeSuite(func(s *policy.Suite) { s.Indexes[0].PublishedAs = name })
		m, offer := newAptMachine(t, a)
		m.run(offer.Unattended)
		got := m.run("apt-config dump --format '%v' Unattended-Upgrade::Origins-Pattern")
		if want := "site=127.0.0.1,n=" + want; got != want {
			t.Errorf("unattended-upgrades gets the patterns %q, want %q", got, want)
		}
	}
}
