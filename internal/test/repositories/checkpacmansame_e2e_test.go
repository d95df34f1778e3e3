//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EPacmanDoesTheSameWithAndWithoutTheCheck(t *testing.T) {
	t.Parallel()
	comparePacmanMachines(t, commonDamages, 2)
}

// comparePacmanMachines gives random machines with pacman honest repositories, and runs ordinary commands.
// It also compares machines that have the damages.
func comparePacmanMachines(t *testing.T, damages []damage, cases int) {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	archive := newPacmanArchive(t)
	compareTwins(t, cases, func(w *twins) {
		c := &pacmanComparison{twins: w, archive: archive, site: newFileServer(w.t)}
		c.serveRepositories()
		c.drawMachine()
		c.plain = c.startCopy()
		c.checked = c.startCopy()
		c.listInstalled = "pacman -Q"
		c.writeMirrorList()
		c.enableAndUpdate()
		for range stepsOfComparison {
			c.takeStep()
		}
		c.wantCheckedInstallation()
	})
	onEachDebian(t, func(w *twins, release string) { archive.compareDamagedMachines(w, release, damages) })
}

// pacmanComparison is one case of the comparison.
type pacmanComparison struct {
	*twins

	archive *pacmanArchive
	site    *fileServer // has all repositories and mirrors
	machine pacmanMachine
	edition int // that the site now serves
}

func (c *pacmanComparison) serveRepositories() {
	c.site.hidesMissing.Store(c.oneIn(3))
	c.note("the server answers 403 for missing files: %t", c.site.hidesMissing.Load())
	for _, name := range []string{archRepository, vendorRepository, homeRepository} {
		c.link(name, c.archive.in(name))
	}
	c.serveEdition(c.rolls.IntN(len(c.archive.editions)))
}

func (c *pacmanComparison) serveEdition(edition int) {
	c.note("\nthe repository has edition %d", edition)
	c.edition = edition
	c.link(mainServer, c.archive.editions[edition])
	c.link(laggingMirror, c.archive.editions[max(0, edition-1)])
}

// link lets the site serve a directory under a name.
func (c *pacmanComparison) link(name, dir string) {
	link := filepath.Join(c.site.dir, name)
	testkit.Check(c.t, os.RemoveAll(link))
	testkit.Check(c.t, os.Symlink(dir, link))
}

func (c *pacmanComparison) writeMirrorList() {
	list := "Server = " + strings.Join(c.machine.servers, "\nServer = ") + "\n"
	c.note("\n%s:\n%s", pacmanMirrorList, list)
	for _, m := range []userMachine{c.plain, c.checked} {
		testkit.Check(c.t, os.WriteFile(filepath.Join(m.root, pacmanMirrorList), []byte(list), 0o644))
	}
}

// enableAndUpdate enables the check on a new machine, or on a machine that has used its repositories before.
func (c *pacmanComparison) enableAndUpdate() {
	if c.oneIn(2) {
		c.pacman("-Sy hello")
	}
	c.runChecked(c.checked.verifier(c.archive.enable("")...))
	c.pacman("-Sy")
}

// wantCheckedInstallation wants pacman to work and to run the hook, because otherwise the case has shown nothing.
func (c *pacmanComparison) wantCheckedInstallation() {
	if c.runBoth(c.pacmanScript("-Sy newcomer")) != 0 {
		c.t.Fatal("pacman cannot install on this machine, even without the check")
	}
	if !strings.Contains(c.transcript.String(), "1 package from "+checkName) {
		c.t.Fatal("the check has verified no package")
	}
}

// pacmanScript returns the script that runs pacman with the user's options.
func (c *pacmanComparison) pacmanScript(arguments string) string {
	return "pacman --noconfirm " + c.machine.options + " " + arguments
}

// pacman runs pacman with one of some arguments.
func (c *pacmanComparison) pacman(choices ...string) {
	c.runBoth(c.pacmanScript(oneOf(c.dice, choices...)))
}

func (c *pacmanComparison) takeStep() {
	steps := []func(){
		c.install, c.install, c.install, c.installFile, c.upgrade, c.downloadFirst, c.remove, c.maintain,
		c.awaitEdition, c.awaitEdition, c.reorderMirrors, c.reorderMirrors,
	}
	oneOf(c.dice, steps...)()
}

func (c *pacmanComparison) install() {
	repository := oneOf(c.dice, c.archive.indexName(), c.archive.indexName(), archRepository, vendorRepository, homeRepository)
	c.pacman(
		"-S hello",
		"-S world firmware",
		"-S --needed hello tool libc",
		"-S --asdeps plugin tool",
		"-S 'hello>=1.2'",
		"-S "+repository+"/hello",
		"-S "+repository+"/hello "+archRepository+"/tool",
	)
}

// installFile installs a file of the user's own, or files that the user has copied from the repository.
func (c *pacmanComparison) installFile() {
	own := words.Shell(c.archive.ownFile)
	copied := words.Shell(c.archive.editions[0]) + "/hello-*.zst"
	c.pacman("-U "+own, "-U "+copied, "-U "+own+" "+copied)
}

func (c *pacmanComparison) upgrade() { c.pacman("-Su", "-Syu", "-Syu world", "-Suu", "-Syyuu") }

// downloadFirst downloads packages with one command, and installs them with another. In between, the user stores
// the evidence, as the manual says.
func (c *pacmanComparison) downloadFirst() {
	command := oneOf(c.dice, "-S hello world", "-Su")
	c.pacman("--downloadonly " + command)
	c.runChecked(c.checked.verifier("refresh"))
	c.pacman(command)
}

func (c *pacmanComparison) remove() { c.pacman("-R hello", "-Rs world", "-Rcn tool", "-Rdd libc") }

// maintain runs a command that installs nothing, but changes what later commands find.
func (c *pacmanComparison) maintain() { c.pacman("-Sy", "-Syy", "-Sc", "-Sw hello", "-Fy") }

// awaitEdition lets the admins publish.
func (c *pacmanComparison) awaitEdition() {
	c.serveEdition(min(c.edition+1, len(c.archive.editions)-1))
	c.upgrade()
}

// reorderMirrors changes which mirror pacman asks first, as a program that ranks mirrors does.
func (c *pacmanComparison) reorderMirrors() {
	slices.Reverse(c.machine.servers)
	c.writeMirrorList()
	c.pacman("-Syy hello", "-Syuu", "-S world")
}
