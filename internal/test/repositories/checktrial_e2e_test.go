//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// checkName is the name under which the user enables the check for the repository.
const checkName = "example"

// checkFixture is a new machine with at least two repositories. The check applies to the
// repository that the embedded thief controls.
type checkFixture struct {
	*thief
	userMachine

	manager packageManager
	site    *fileServer // serves all repositories
	other   *thief      // has libc, and a key of its own
	second  *thief      // a further source, or nil
}

// newCheckFixture returns a fixture that serves the stage released, and whose machine has
// the check enabled with the additional flags.
func (h *history) newCheckFixture(t *testing.T, manager packageManager, flags ...string) *checkFixture {
	t.Helper()
	c := h.prepareCheckFixture(t)
	c.start(manager, c.setup(c.sources()...))
	c.enableCheck(flags...)
	return c
}

// prepareCheckFixture returns a fixture that serves both repositories, but has no machine
// yet.
func (h *history) prepareCheckFixture(t *testing.T) *checkFixture {
	t.Helper()
	c := &checkFixture{site: newFileServer(t)}
	c.thief = h.newThief(t, c.site, "repo", h.indexName(), h.indexKey())
	c.other = h.newThief(t, c.site, "repo-other", "other", h.otherKey) // its URL begins like ours
	c.serve(released)
	c.other.listByHand(truthful(h.libc))
	return c
}

// setup describes a machine with some sources and the first versions of the packages.
func (c *checkFixture) setup(sources ...source) machineSetup {
	return c.machineSetup(c.programs, c.installed, sources...)
}

func (c *checkFixture) sources() []source {
	usual := []source{c.thief.source, c.other.source}
	if c.second == nil {
		return usual
	}
	return append([]source{c.second.source}, usual...)
}

// start gives the fixture a new machine, on which the check is not enabled.
func (c *checkFixture) start(manager packageManager, s machineSetup) {
	c.manager = manager
	c.userMachine = manager.start(c.t, s)
}

func (c *checkFixture) enableCheck(flags ...string) {
	c.t.Helper()
	c.run(c.enableScript(flags...))
}

func (c *checkFixture) enableScript(flags ...string) string {
	suite := []string{"--suite", evidencetest.Suite}
	return c.verifier(slices.Concat(c.enable(c.thief.source.url), suite, flags)...)
}

// indexName is the name of the repository's suite for apt, or of its database for pacman.
func (l *repoFixture) indexName() string {
	if l.tool.format == policy.IndexPacman {
		return evidencetest.IndexName
	}
	return evidencetest.Suite
}

// source returns the repository as users add it.
func (l *repoFixture) source(url string) source {
	return source{name: l.indexName(), url: url, key: l.indexKey(), signed: signedIndex}
}

// enable returns the arguments that enable the check of the repository, with the first policy.
func (l *repoFixture) enable(url string) []string {
	which := "--apt=" + url
	if l.tool.format == policy.IndexPacman {
		which = "--pacman=" + evidencetest.IndexName
	}
	return []string{"enable", checkName, which, "--trust", l.in("trust.json")}
}

func (l *repoFixture) machineSetup(programs string, installed []*packageFile, sources ...source) machineSetup {
	s := machineSetup{programs: programs, workspace: l.in(""), sources: sources}
	for _, f := range installed {
		s.installed = append(s.installed, l.in(f.path))
	}
	return s
}

// served returns the path of a file of the repository.
func (c *checkFixture) served(name string) string { return filepath.Join(c.www.Dir, name) }

// serveAndUpdate serves the stage s and makes the check see it. pacman runs no hook for an
// update, so it also upgrades.
func (c *checkFixture) serveAndUpdate(s stage) {
	c.serve(s)
	c.run(c.update)
	if c.tool.format == policy.IndexPacman {
		c.run(c.upgrade)
	}
}

// verifyUpdate downloads and verifies the indexes. pacman runs no hook for an update, so it
// also runs refresh.
func (c *checkFixture) verifyUpdate() {
	c.t.Helper()
	c.run(c.update)
	if c.tool.format == policy.IndexPacman {
		c.run(c.verifier("refresh"))
	}
}

// attempt runs a script that may fail, and returns what it printed.
func (c *checkFixture) attempt(script string) string {
	out, _ := c.shell(script).CombinedOutput()
	return string(out)
}

// run runs a script that must succeed, and returns what it printed.
func (c *checkFixture) run(script string) string {
	c.t.Helper()
	out, err := c.shell(script).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// wantUpgrade updates and upgrades the machine, and returns what the upgrade printed.
func (c *checkFixture) wantUpgrade(to ...*packageFile) string {
	c.t.Helper()
	c.run(c.update)
	printed := c.run(c.upgrade)
	c.wantUnpacked(printed, to...)
	return printed
}

func (c *checkFixture) wantUnpacked(printed string, files ...*packageFile) {
	c.t.Helper()
	for _, f := range files {
		if got, err := os.ReadFile(filepath.Join(c.root, "life", f.name)); string(got) != f.version() {
			c.t.Fatalf("the machine has version %q, %v; want %v:\n%s", got, err, f, printed)
		}
	}
}

// unpacked returns the digests of what the packages have installed, by their names.
func (c *checkFixture) unpacked() map[string]string {
	return filesBelow(c.t, filepath.Join(c.root, "life"))
}

// wantNoChange runs a script that must fail without unpacking or removing anything, and returns what it printed.
func (c *checkFixture) wantNoChange(script string) string {
	c.t.Helper()
	before := c.unpacked()
	out, err := c.shell(script).CombinedOutput()
	if diff := cmp.Diff(before, c.unpacked()); diff != "" {
		c.t.Fatalf("%s changed the machine (-before +after):\n%s\n%s", script, diff, out)
	}
	if err == nil {
		c.t.Fatalf("%s did not fail:\n%s", script, out)
	}
	return string(out)
}

// wantRefusal updates the machine, and checks that an upgrade refuses e for reason and
// changes nothing. It returns the upgrade's output.
func (c *checkFixture) wantRefusal(e entry, reason string) string {
	c.t.Helper()
	c.run(c.update)
	printed := c.wantNoChange(c.upgrade)
	harness.Expect(c.t, printed, refusalOf(e), reason)
	return printed
}

func refusalOf(e entry) string {
	return e.name + " " + e.version + " from " + checkName + " is refused: "
}

func (c *checkFixture) wantNoAdviceToAllow(printed string) {
	c.t.Helper()
	if allowCommand.MatchString(printed) {
		c.t.Errorf("the refusal says how to install the forgery:\n%s", printed)
	}
}

// replaceInFile replaces the first occurrence of a text, which must be there.
func replaceInFile(t *testing.T, path, text, by string) {
	t.Helper()
	before, after, found := strings.Cut(string(testkit.Must(os.ReadFile(path))), text)
	if !found {
		t.Fatalf("%s does not contain %q", path, text)
	}
	testkit.Check(t, os.WriteFile(path, []byte(before+by+after), 0o644))
}
