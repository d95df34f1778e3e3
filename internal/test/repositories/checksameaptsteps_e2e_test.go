//go:build e2e

package repositories_test

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/words"
)

// stepsOfComparison is the number of things that happen to each machine.
const stepsOfComparison = 7

func (c *aptComparison) takeStep() {
	steps := []func(){
		c.install, c.install, c.install, c.install, c.installFile, c.upgrade, c.upgrade, c.downloadFirst, c.remove, c.update, c.maintain,
		c.awaitEdition, c.awaitEdition, c.preferLaggingMirror, c.bypassProxy, c.useSnapshot, c.moveToNextSuite,
	}
	oneOf(c.dice, steps...)()
}

// apt runs apt or apt-get on both machines, with arguments chosen at random from choices.
func (c *aptComparison) apt(choices ...string) {
	c.runBoth(oneOf(c.dice, "apt", "apt-get") + " --yes " + oneOf(c.dice, choices...))
}

func (c *aptComparison) install() {
	choices := []string{
		"install hello",
		"install tool firmware",
		"install --no-install-recommends tool world",
		"install --allow-downgrades hello=" + oneOf(c.dice, "1.1-1", "1.2-1"),
		"install --allow-downgrades hello/" + oneOf(c.dice, c.suites...),
		"install -t " + oneOf(c.dice, c.suites...) + " hello tool",
		"install libc world-",
		"install plugin",
		"install --update tool",
		"install -o Dir::Cache::archives=/var/tmp -o DPkg::Options::=--force-confnew hello libc",
		"reinstall hello libc",
		"satisfy 'hello (>= 1.1), missing | tool'",
	}
	if c.machine.foreignArchitecture && c.oneIn(3) {
		choices = []string{"install libc libc:i386", "install libtool:i386"}
	}
	c.apt(choices...)
}

// installFile installs a file of the user's own, or a file that the user has downloaded from the repository.
func (c *aptComparison) installFile() {
	own := words.Shell(c.archive.in(c.archive.ownFile.path))
	c.runBoth(oneOf(c.dice,
		"apt-get --yes install "+own,
		"apt-get --yes install --with-source "+own+" own",
		"cd /srv; cp "+own+" 'my file.deb'; apt --yes install './my file.deb' hello",
		"cd /srv; apt download hello; apt --yes reinstall ./hello_*.deb",
	))
}

func (c *aptComparison) upgrade() {
	c.apt("upgrade", "upgrade --with-new-pkgs", "full-upgrade", "dist-upgrade --auto-remove", "dist-upgrade -t "+oneOf(c.dice, c.suites...))
}

// downloadFirst downloads packages with one command, and installs them with another.
func (c *aptComparison) downloadFirst() {
	command := oneOf(c.dice, "install hello tool", "full-upgrade")
	c.apt("--download-only "+command, "-d "+command, "-o APT::Get::Download-Only=true "+command)
	c.apt(command, "--no-download "+command)
}

func (c *aptComparison) remove() {
	c.apt("remove world", "remove tool", "purge hello", "autoremove", "autopurge tool")
}

func (c *aptComparison) update() {
	c.apt(
		"update",
		"update -o Acquire::Languages=de -o Acquire::GzipIndexes=true",
		"update --no-list-cleanup -o Dir::Etc::sourceparts=- -o Dir::Etc::sourcelist="+c.firstSourceFile(),
	)
}

func (c *aptComparison) firstSourceFile() string {
	if c.machine.deb822 {
		return "sources.list.d/0.sources"
	}
	return "sources.list.d/0.list"
}

// maintain runs a command that installs nothing, but changes what later commands find.
func (c *aptComparison) maintain() {
	deleteLists := "rm -rf /var/lib/apt/lists/*"
	if slices.ContainsFunc(c.machine.sources, func(s source) bool { return s.snapshot != "" }) {
		// Without the stored Release file, apt itself could no longer find the snapshot or read its sources.
		deleteLists = "rm -f /var/lib/apt/lists/*Packages*"
	}
	c.runBoth(oneOf(c.dice,
		"apt-get clean",
		"apt-mark hold hello",
		"apt-get --simulate dist-upgrade",
		"dpkg --add-architecture i386; apt-get update",
		deleteLists+"; apt-get update",
	))
}

// awaitEdition serves the repository's next edition and upgrades. It sometimes skips the
// update, as users do.
func (c *aptComparison) awaitEdition() {
	c.serveEdition(min(c.edition+1, len(c.archive.editions)-1))
	if !c.oneIn(4) {
		c.apt("update")
	}
	c.upgrade()
}

// preferLaggingMirror changes the order of the list of mirrors, as a redirector does from time to time.
func (c *aptComparison) preferLaggingMirror() {
	c.note("\nthe list of mirrors now begins with the lagging mirror")
	c.listMirrors(laggingMirror, mainServer)
	c.apt("update")
	c.install()
}

// bypassProxy temporarily configures a proxy that is down, and runs apt with an option that
// overrides it.
func (c *aptComparison) bypassProxy() {
	const file, setting = "/etc/apt/apt.conf.d/99proxy", "Acquire::http::Proxy::127.0.0.1"
	c.runBoth(fmt.Sprintf(`echo '%s "http://%s";' >%s`, setting, postgrestest.Address(c.t), file))
	c.apt("update -o " + setting + "=DIRECT")
	c.apt("full-upgrade -o " + setting + "=DIRECT")
	c.runBoth("rm " + file)
}

// useSnapshot asks for a snapshot in a source or on the command line. Only apt 3 has snapshots.
func (c *aptComparison) useSnapshot() {
	flag := " --snapshot " + snapshotID
	if c.oneIn(2) {
		flag = ""
		c.editSources(distributionSuite, func(s *source) { s.snapshot = snapshotID })
	}
	c.apt("update" + flag)
	c.apt("install libc hello" + flag)
}

// moveToNextSuite switches to the other suite as the manual describes. Sometimes it updates
// before it enables the check for the new suite, as some users do.
func (c *aptComparison) moveToNextSuite() {
	if slices.Contains(c.suites, otherSuite) {
		c.upgrade()
		return
	}
	c.suites = []string{otherSuite}
	c.editSources(evidencetest.Suite, func(s *source) { s.name = otherSuite })
	if c.oneIn(2) {
		c.runLogged("with the check", c.checked, c.checked.update)
	}
	c.enable(evidencetest.Suite, otherSuite)
	c.apt("update")
	c.upgrade()
}

// dropArchitecture ends the distribution's support for i386. apt may keep the last list of that architecture.
func (c *aptComparison) dropArchitecture() {
	c.note("\nthe distribution drops i386")
	c.serveLibraries("distribution", c.archive.libcs[:1])
	c.apt("update", "update --no-list-cleanup")
	c.apt("reinstall hello libc")
}
