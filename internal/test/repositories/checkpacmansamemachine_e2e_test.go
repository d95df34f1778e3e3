//go:build e2e

package repositories_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// pacmanMachine describes a Debian system with a randomly chosen pacman configuration.
type pacmanMachine struct {
	release     string   // Debian 12 has pacman 6, and Debian 13 has pacman 7
	config      string   // the text of pacman.conf
	servers     []string // of the checked repository
	environment []string // lines that the shell runs before each script
	options     string   // that the user passes to pacman

	hasXferCommand bool
}

// pacmanMirrorList is the file that the section of the checked repository includes.
const pacmanMirrorList = "/etc/pacman.d/mirrorlist"

// pacmanSettings are lines of [options] that admins like to add.
var pacmanSettings = []string{
	"ParallelDownloads = 5",
	"IgnorePkg = hello",
	"IgnorePkg = w* libc",
	"HoldPkg = libc",
	"NoExtract = usr/share/* life/world",
	"CacheDir = /var/cache/pacman/pkg /var/cache/more",
	"CacheDir = /proc/sys /var/tmp", // pacman cannot write to the first
	"HookDir = /etc/pacman.d/hooks /usr/local/share/hooks",
	"DBPath = /srv",
	"CleanMethod = KeepCurrent",
	"Color\nVerbosePkgLists\nILoveCandy",
	"DisableDownloadTimeout",
}

// xferCommands are the examples in the pacman.conf that pacman ships.
var xferCommands = []string{
	"XferCommand = /usr/bin/curl -L -C - -f -o %o %u",
	"XferCommand = /usr/bin/wget --passive-ftp -c -O %o %u",
}

// pacmanOptions are command-line options that users may pass. They omit a configuration in
// a pipe and the caches of another root directory: a hook can read neither, so the check
// refuses the transaction. They also omit relative paths of caches and databases, with
// which pacman itself fails if it has an XferCommand or a DownloadUser.
var pacmanOptions = []string{
	"--config /etc/pacman.conf",
	"--config ../etc/pacman.conf",
	"--cachedir /var/cache/other",
	`--dbpath "$(pacman-conf DBPath)"`,
	"--root /",
	"--sysroot /",
	"--arch x86_64",
	"--hookdir /root",
	"--ignore world",
	"--overwrite '*' --noprogressbar",
}

func (c *pacmanComparison) drawMachine() {
	m := &c.machine
	m.release = oneOf(c.dice, debian12, debian13)
	// pacman pauses after each file that an XferCommand fails to get, so few machines have such a command.
	m.hasXferCommand = c.oneIn(8)
	m.config = c.drawOptions() + c.drawSections()
	m.servers = c.drawServers()
	m.environment = append(c.drawProxy(), c.drawEnvironment()...)
	if c.oneIn(2) {
		m.options = oneOf(c.dice, pacmanOptions...)
	}
	c.note("Debian %s\n/etc/pacman.conf:\n%s\nbefore each command: %s", m.release, m.config, strings.Join(m.environment, "; "))
}

func (c *pacmanComparison) drawOptions() string {
	lines := []string{"[options]", "Architecture = x86_64", "SigLevel = Required DatabaseOptional", "LocalFileSigLevel = Optional"}
	for range c.rolls.IntN(4) {
		lines = append(lines, oneOf(c.dice, pacmanSettings...))
	}
	switch {
	case c.machine.hasXferCommand:
		lines = append(lines, oneOf(c.dice, xferCommands...))
	case c.machine.release == debian13 && c.oneIn(2):
		lines = append(lines, "DownloadUser = nobody")
	}
	return strings.Join(lines, "\n") + "\n"
}

// drawSections returns the repositories in some order. A section without a SigLevel has the level of [options].
func (c *pacmanComparison) drawSections() string {
	section := func(name, location string, sigLevels ...string) string {
		text := "[" + name + "]\n" + location + "\n"
		// With an XferCommand, pacman 6.0 downloads no signatures.
		if c.machine.hasXferCommand && c.machine.release == debian12 {
			return text + "SigLevel = Never\n"
		}
		if level := oneOf(c.dice, sigLevels...); level != "" {
			text += "SigLevel = " + level + "\n"
		}
		return text
	}
	web := "Server = " + c.site.URL + "/$repo"
	sections := []string{
		section(c.archive.indexName(), "Include = "+pacmanMirrorList, "PackageNever DatabaseRequired", "Required", "", "DatabaseNever", "Never"),
		section(archRepository, web, "", "", "DatabaseNever"),
	}
	if c.oneIn(2) {
		sections = append(sections, section(vendorRepository, web, "Required", "", "DatabaseNever"))
	}
	if c.oneIn(3) {
		sections = append(sections, section(homeRepository, web, "Optional TrustAll", "Never"))
	}
	shuffle(c.dice, sections)
	return strings.Join(sections, "")
}

// drawServers returns the checked repository's own server, and some mirrors. That server is always there, because
// the check cannot verify a new database while no server has its evidence.
func (c *pacmanComparison) drawServers() []string {
	servers := []string{c.site.URL + "/" + mainServer}
	if c.oneIn(4) && !c.machine.hasXferCommand { // wget knows no file: URLs
		servers[0] = "file://" + filepath.Join(c.site.dir, mainServer)
	}
	if !c.oneIn(3) {
		servers = append(servers, c.site.URL+"/"+laggingMirror+"/")
	}
	if c.oneIn(3) {
		servers = append(servers, oneOf(c.dice, "http://"+postgrestest.Address(c.t), c.site.URL+"/emptied/$repo/os/$arch"))
	}
	shuffle(c.dice, servers)
	return servers
}

func (c *pacmanComparison) drawProxy() []string {
	switch oneOf(c.dice, "none", "none", "none", "working", "down") {
	case "working":
		return []string{"export http_proxy=" + proxytest.Start(c.t).String()}
	case "down":
		return []string{"export no_proxy=127.0.0.1 http_proxy=http://" + postgrestest.Address(c.t)}
	}
	return nil
}

func (c *pacmanComparison) drawEnvironment() (lines []string) {
	if c.oneIn(3) {
		lines = append(lines, "export LANG="+german)
	}
	for range c.rolls.IntN(4) {
		lines = append(lines, oneOf(c.dice, oddEnvironments...))
	}
	return lines
}

// startCopy returns a new copy of the machine, with the first packages.
func (c *pacmanComparison) startCopy() userMachine {
	system := debianSystem(c.t, c.machine.release, "pacman-package-manager", "gpg", "curl", "wget")
	dir := harness.MemoryDir(c.t)
	changes := &harness.Workspace{Dir: filepath.Join(dir, "changes")}
	changes.Write(c.t, "etc/pacman.conf", c.machine.config)
	m := userMachine{root: changes.Dir, shell: func(script string) *exec.Cmd {
		return enterMachine(c.t, system, dir, slices.Concat(c.machine.environment, []string{script})...)
	}}
	setUp := enterMachine(c.t, system, dir,
		words.Shell("ln", "-s", filepath.Join(c.archive.programs, "reprosign-verify"), "/usr/bin"),
		"mkdir -p /etc/pacman.d /var/lib/pacman",
		"touch "+pacmanMirrorList,
		words.Shell("cp", "-RT", c.archive.keyring, "/etc/pacman.d/gnupg"),
		c.pacmanScript("-U "+words.Shell(c.archive.preinstalled...)),
	)
	if out, err := setUp.CombinedOutput(); err != nil {
		c.t.Fatalf("setting up the machine: %v\n%s", err, out)
	}
	return m
}
