package scaffold

import (
	"cmp"
	"regexp"
	"strings"
)

// otherManager matches a call of a package manager other than npm.
var otherManager = regexp.MustCompile(`\b(yarn|pnpm) `)

// managerScript is a stand-in for yarn and pnpm. Like them, it runs the package's script of
// the given name, or else the program of that name.
const managerScript = `#!/bin/sh
case $1 in exec) shift; exec "$@" ;; run) shift ;; esac
node -e 'process.exit(+!require("./package.json").scripts[process.argv[1]])' -- "$1" || exec "$@"
exec npm run -- "$@"`

// installNPMDependencies adds to the draft of a build file the commands that install the
// dependencies of the top package and of packages, and the tools that their scripts call.
// The build has only npm, so it gets managerScript in place of yarn or pnpm.
func (d *draft) installNPMDependencies(t *tree, top *npmPackage, packages []*npmPackage) {
	var dependencies, scripts []string
	for _, p := range append([]*npmPackage{top}, packages...) {
		dependencies = append(dependencies, stringsIn([]any{p.Dependencies, p.DevDependencies})...)
		scripts = append(scripts, stringsIn(p.Scripts)...)
	}
	if len(dependencies) > 0 {
		d.installFromNPMLock(t)
	}
	// npm ci runs without install scripts, so apply the patches explicitly. A bundle would
	// otherwise silently lack them.
	if strings.Contains(top.script("postinstall")+top.script("prepare"), "patch-package") {
		d.addCommands("npm exec patch-package")
	}
	text := strings.Join(scripts, "\n")
	d.installTools([]tool{{`(?m)(^|&& )make\b`, "make"}}, text)
	if name := group(otherManager, text); name != "" {
		d.addCommands("# The scripts call "+name+".", "install -D /dev/stdin node_modules/.bin/"+name+" <<'END'", managerScript, "END")
	}
}

func (d *draft) installFromNPMLock(t *tree) {
	d.locks = []string{cmp.Or(t.first("npm-shrinkwrap.json"), npmLock)}
	if other := lockOfOtherManager(t); other != "" {
		d.notef("%s cannot be used, so npm installs the dependencies, perhaps in other versions", other)
	}
	d.addCommands("npm ci" + npmInstallFlags(t) + "  # install scripts tend to download")
}

// lockOfOtherManager returns the lock file that the tree has in place of npm's lock file, or "".
func lockOfOtherManager(t *tree) string {
	if t.first("npm-shrinkwrap.json", npmLock) != "" {
		return ""
	}
	return t.first("yarn.lock", "pnpm-lock.yaml", "bun.lock", "bun.lockb")
}

// npmInstallFlags returns the flags with which npm both writes the lock and installs from it.
func npmInstallFlags(t *tree) string {
	flags := " --ignore-scripts"
	// Unlike the other package managers, npm fails if peer dependencies conflict.
	if lockOfOtherManager(t) != "" || legacyPeers.MatchString(t.releaseScripts()) {
		flags += " --legacy-peer-deps"
	}
	return flags
}

// legacyPeers matches an installation of the project's own dependencies that leaves out their peers.
var legacyPeers = regexp.MustCompile(`(?m)npm (ci|i|install)( -\S+)* --legacy-peer-deps( -\S+)*$`)
