//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// checkName is what the user calls the checked repository.
const checkName = "example"

// trial is a new machine with two repositories. It checks the first, which is in the thief's hands.
type trial struct {
	*thief
	userMachine

	other *thief // has libc, and a key of its own
	site  *site  // of the first
}

// newTrial serves the stage released, and enables the check with some more flags.
func (h *history) newTrial(t *testing.T, manager packageManager, flags ...string) *trial {
	t.Helper()
	c := h.prepareTrial(t)
	c.start(manager, c.setup(c.thief.source, c.other.source))
	c.enableCheck(flags...)
	return c
}

// prepareTrial returns a trial that has both repositories, but no machine yet.
func (h *history) prepareTrial(t *testing.T) *trial {
	t.Helper()
	c := &trial{site: newSite(t)}
	c.thief = h.newThief(t, c.site, "repo", h.indexName(), h.indexKey())
	c.other = h.newThief(t, c.site, "repo-other", "other", h.otherKey) // its URL begins like ours
	c.serve(released)
	c.other.listByHand(truthful(h.libc))
	return c
}

// setup describes a machine with some sources and the first versions of the packages.
func (c *trial) setup(sources ...source) machineSetup {
	return c.machineSetup(c.programs, c.installed, sources...)
}

func (c *trial) start(manager packageManager, s machineSetup) { c.userMachine = manager.start(c.t, s) }

// enableCheck returns what enable printed.
func (c *trial) enableCheck(flags ...string) string {
	c.t.Helper()
	return c.run(c.verifier(append(c.enable(c.thief.source.url), flags...)...))
}

// indexName is the name of the repository's suite for apt, or of its database for pacman.
func (l *life) indexName() string {
	if l.tool.format == policy.IndexPacman {
		return evidencetest.IndexName
	}
	return evidencetest.Suite
}

// source returns the repository as users add it.
func (l *life) source(url string) source {
	return source{name: l.indexName(), url: url, key: l.indexKey(), signed: signedIndex}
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
	s := machineSetup{programs: programs, workspace: l.in(""), sources: sources}
	for _, f := range installed {
		s.installed = append(s.installed, l.in(f.path))
	}
	return s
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

// attempt runs a script that may fail, and returns what it printed.
func (c *trial) attempt(script string) string {
	out, _ := c.shell(script).CombinedOutput()
	return string(out)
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
