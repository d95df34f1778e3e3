//go:build e2e

package repositories_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// checkName is what the user calls the checked repository.
const checkName = "example"

// trial is a new machine with two repositories. It checks the first, which is in the thief's hands.
type trial struct {
	*thief
	userMachine

	other *thief // has libc, and no evidence of it
}

// newTrial serves the stage released, and enables the check with some more flags.
func (h *history) newTrial(t *testing.T, manager packageManager, flags ...string) *trial {
	t.Helper()
	dir := t.TempDir()
	url := serveUndated(t, dir)
	ours := h.source(url + "/repo")
	other := source{"other", url + "/repo-other"} // begins like ours
	c := &trial{thief: h.newThief(t, filepath.Join(dir, "repo"), ours.name), other: h.newThief(t, filepath.Join(dir, "repo-other"), other.name)}
	c.serve(released)
	c.other.list(truthful(h.libc))
	c.userMachine = manager.start(t, h.machineSetup(h.programs, h.installed, ours, other))
	c.run(c.verifier(append(h.enable(ours.url), flags...)...))
	return c
}

// source returns the repository as users add it.
func (l *life) source(url string) source {
	if l.tool.format == policy.IndexPacman {
		return source{evidencetest.IndexName, url}
	}
	return source{evidencetest.Suite, url}
}

// enable returns the arguments that enable the check of the repository, with the first policy.
func (l *life) enable(url string) []string {
	which := "--apt=" + url
	if l.tool.format == policy.IndexPacman {
		which = "--pacman=" + evidencetest.IndexName
	}
	return []string{"enable", checkName, which, "--suite", evidencetest.Suite, "--trust", l.in("trust.json")}
}

func (l *life) machineSetup(programs string, installed []*packageFile, sources ...source) machineSetup {
	s := machineSetup{programs: programs, certificate: l.in("certificate.asc"), fingerprint: l.IndexCertificate.Fingerprint(), sources: sources}
	for _, f := range installed {
		s.installed = append(s.installed, l.in(f.path))
	}
	return s
}

// serveUndated serves files without their times, so that clients see changes within one second.
func serveUndated(t *testing.T, dir string) (url string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, err := http.Dir(dir).Open(r.URL.Path)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		defer f.Close()
		http.ServeContent(w, r, "", time.Time{}, f)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// serve replaces the repository by an honest one.
func (c *trial) serve(s stage) {
	testkit.Check(c.t, os.RemoveAll(c.www.Dir), os.CopyFS(c.www.Dir, os.DirFS(c.in(string(s)))))
}

// served returns the path of a file of the repository.
func (c *trial) served(name string) string { return filepath.Join(c.www.Dir, name) }

// show lets the machine see a stage. pacman has no hook for an update, so it must install something.
func (c *trial) show(s stage) {
	c.serve(s)
	c.run(c.update)
	if c.tool.format == policy.IndexPacman {
		c.run(c.upgrade)
	}
}

// offer serves an index with a file, and with a package that is in order.
func (c *trial) offer(f *packageFile) entry {
	c.list(truthful(f), truthful(c.world))
	return truthful(f)
}

// run runs a script that must succeed, and returns what it printed.
func (c *trial) run(script string) string {
	c.t.Helper()
	out, err := c.shell(script).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// wantUpgrade updates and upgrades the machine, and returns what the upgrade printed.
func (c *trial) wantUpgrade(to ...*packageFile) string {
	c.t.Helper()
	c.run(c.update)
	printed := c.run(c.upgrade)
	c.wantUnpacked(printed, to...)
	return printed
}

func (c *trial) wantUnpacked(printed string, files ...*packageFile) {
	c.t.Helper()
	for _, f := range files {
		if got, err := os.ReadFile(filepath.Join(c.root, "life", f.name)); string(got) != f.version() {
			c.t.Fatalf("the machine has version %q, %v; want %v:\n%s", got, err, f, printed)
		}
	}
}

// wantRefusal is wantUpgrade for an upgrade that fails because of an entry, and unpacks nothing.
func (c *trial) wantRefusal(e entry, reason string) string {
	c.t.Helper()
	c.run(c.update)
	before := filesBelow(c.t, filepath.Join(c.root, "life"))
	out, err := c.shell(c.upgrade).CombinedOutput()
	if diff := cmp.Diff(before, filesBelow(c.t, filepath.Join(c.root, "life"))); err == nil || diff != "" {
		c.t.Fatalf("the upgrade ended with %v, and changed (-before +after):\n%s\n%s", err, diff, out)
	}
	harness.Expect(c.t, string(out), e.name+" "+e.version, reason, "allow "+checkName+" "+c.digest(e.file).String())
	return string(out)
}
