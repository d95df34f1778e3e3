//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAptDoesTheSameWithAndWithoutTheCheck(t *testing.T) {
	t.Parallel()
	// The first six cases have two suites, a move to the next suite, an odd signature, and a large index with
	// apt's example settings. If you change what is drawn, check that they still do.
	compareAptMachines(t, commonDamages, 6)
}

// compareAptMachines gives random Debian machines random but honest sources, and runs ordinary commands.
// It also compares machines that have the damages.
func compareAptMachines(t *testing.T, damages []damage, cases int, later ...int) {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	archive := newAptArchive(t)
	play := func(w *twins) {
		c := &aptComparison{twins: w, archive: archive, site: newFileServer(w.t)}
		c.startMachines(c.drawSources())
		c.enableAndUpdate()
		for range stepsOfComparison {
			c.takeStep()
		}
		if c.oneIn(4) {
			c.dropArchitecture()
		}
	}
	compareTwins(t, cases, play, later...)
	onEachDebian(t, func(w *twins, release string) { archive.compareDamagedMachines(w, release, damages) })
}

// aptComparison is one case of the comparison.
type aptComparison struct {
	*twins

	archive *aptArchive
	site    *fileServer // has all repositories and mirrors
	machine *randomMachine

	edition int      // that the site now serves
	url     string   // of the checked repository, as in the sources
	suites  []string // of the checked repository that the machine uses
}

// These directories of the site have the checked repository.
const (
	mainServer    = "repo"
	currentMirror = "mirror"
	laggingMirror = "lagging" // is one edition behind
)

// drawSources serves the repositories, and returns the sources of the machine.
func (c *aptComparison) drawSources() []source {
	c.site.hidesMissing.Store(c.oneIn(3))
	c.note("the server answers 403 for missing files: %t", c.site.hidesMissing.Load())
	c.serveEdition(c.rolls.IntN(len(c.archive.editions)))
	c.listMirrors(mainServer, laggingMirror)

	direct := c.site.URL + "/" + mainServer
	mirrors := filepath.Join(c.site.dir, mirrorList)
	c.url = oneOf(c.dice, direct, direct, direct+"/", "mirror+file:"+mirrors, "mirror+file:"+mirrors, "file:"+filepath.Join(c.site.dir, mainServer))
	c.suites = []string{evidencetest.Suite}
	if c.oneIn(3) {
		c.suites = append(c.suites, otherSuite)
	}

	sources := []source{c.serveDistribution()}
	for _, suite := range c.suites {
		sources = append(sources, c.sourceAt(c.url, suite))
	}
	if c.oneIn(3) {
		second := c.site.URL + "/" + oneOf(c.dice, currentMirror, laggingMirror)
		sources = append(sources, c.sourceAt(second, evidencetest.Suite))
	}
	shuffle(c.dice, sources)
	return sources
}

func (c *aptComparison) sourceAt(url, suite string) source {
	return source{name: suite, url: url, key: c.archive.indexKey(), signed: signedIndex}
}

// serveEdition brings the server and its mirrors to an edition. The snapshot keeps the first edition.
func (c *aptComparison) serveEdition(edition int) {
	c.note("the repository has edition %d", edition)
	c.edition = edition
	served := map[string]int{mainServer: edition, currentMirror: edition, laggingMirror: max(0, edition-1), snapshotOf(mainServer): 0}
	for dir, number := range served {
		link := filepath.Join(c.site.dir, dir)
		testkit.Check(c.t, os.MkdirAll(filepath.Dir(link), 0o755))
		testkit.Check(c.t, os.RemoveAll(link))
		testkit.Check(c.t, os.Symlink(c.archive.editions[number], link))
	}
}

// mirrorList is the file of the site to which a mirror+file: URL points.
const mirrorList = "mirrors.txt"

// listMirrors writes the list of mirrors. Without priorities, apt would choose at random, and the twins would differ.
func (c *aptComparison) listMirrors(first, second string) {
	list := fmt.Sprintf("%s/%s\tpriority:1\n%[1]s/%[3]s\tpriority:2\n", c.site.URL, first, second)
	testkit.Check(c.t, os.WriteFile(filepath.Join(c.site.dir, mirrorList), []byte(list), 0o644))
}

func (c *aptComparison) startMachines(sources []source) {
	setup := machineSetup{programs: c.archive.programs, sources: sources, installed: c.archive.pathsOf(c.archive.preinstalled...)}
	c.machine = drawMachine(c.t, c.dice, setup)
	// No pin can name the vendor's repository, so it is added after the draw.
	if c.oneIn(2) {
		c.machine.sources = append(c.machine.sources, c.serveVendor())
	}
	if c.oneIn(2) {
		c.machine.configure(fmt.Sprintf("Acquire::Snapshots::URI::Origin::%s %q;", archiveOrigin, c.snapshotServer(mainServer)))
	}
	c.note("%v", c.machine)
	c.noteSources()
	c.plain = c.machine.manager.start(c.t, c.machine.machineSetup)
	c.checked = c.machine.manager.start(c.t, c.machine.machineSetup)
	c.listInstalled = "dpkg --list"
}

func (c *aptComparison) noteSources() {
	for i, s := range c.machine.sources {
		c.note("source %d: %s %s %s", i, s.url, s.name, s.snapshot)
	}
}

// editSources changes each source of a suite on both copies.
func (c *aptComparison) editSources(suite string, edit func(*source)) {
	for i := range c.machine.sources {
		if c.machine.sources[i].name == suite {
			edit(&c.machine.sources[i])
		}
	}
	c.note("\nthe user edits the sources")
	c.noteSources()
	for _, m := range []userMachine{c.plain, c.checked} {
		configureApt(c.t, &harness.Workspace{Dir: m.root}, "/", c.machine.machineSetup)
	}
}

// enableAndUpdate enables the check on a new machine, or on a machine that has used its sources before.
func (c *aptComparison) enableAndUpdate() {
	isNew := c.oneIn(2)
	if !isNew {
		c.updateFirst()
	}
	for _, suite := range c.suites {
		c.enable(suite, suite)
	}
	if isNew {
		c.updateFirst()
	}
}

// updateFirst wants an update to succeed, because a machine on which apt does not work shows nothing.
func (c *aptComparison) updateFirst() {
	if c.runBoth(c.plain.update) != 0 {
		c.t.Fatal("apt cannot update this machine, even without the check")
	}
}

func (c *aptComparison) enable(name, suite string) {
	c.runChecked(c.checked.verifier("enable", name, "--apt", c.url, "--suite", suite, "--trust", c.archive.in("trust.json")))
}
