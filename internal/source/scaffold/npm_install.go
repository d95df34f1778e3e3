package scaffold

import (
	"cmp"
	"regexp"
	"strings"
)

var otherManager = regexp.MustCompile(`\b(yarn|pnpm) `)

// managerScript stands in for Yarn and pnpm, which run a script, or else the program of that name.
const managerScript = `#!/bin/sh
case $1 in exec) shift; exec "$@" ;; run) shift ;; esac
node -e 'process.exit(+!require("./package.json").scripts[process.argv[1]])' -- "$1" || exec "$@"
exec npm run -- "$@"`

func (d *draft) installNPMDependencies(t *tree, top *npmPackage, packages []*npmPackage) {
	var dependencies, scripts []string
	for _, p := range append([]*npmPackage{top}, packages...) {
		dependencies = append(dependencies, stringsIn([]any{p.Dependencies, p.DevDependencies})...)
		scripts = append(scripts, stringsIn(p.Scripts)...)
	}
	if len(dependencies) > 0 {
		d.installFromNPMLock(t)
	}
	if strings.Contains(top.script("postinstall")+top.script("prepare"), "patch-package") { // a bundle would silently lack the patches
		d.run("npm exec patch-package")
	}
	text := strings.Join(scripts, "\n")
	d.installTools([]tool{{`(?m)(^|&& )make\b`, "make"}}, text)
	if name := group(otherManager, text); name != "" {
		d.run("# The scripts call "+name+".", "install -D /dev/stdin node_modules/.bin/"+name+" <<'END'", managerScript, "END")
	}
}

func (d *draft) installFromNPMLock(t *tree) {
	lock := t.first("npm-shrinkwrap.json", "package-lock.json")
	other := t.first("yarn.lock", "pnpm-lock.yaml", "bun.lock", "bun.lockb")
	flags := " --ignore-scripts"
	// Only npm fails if peer dependencies conflict.
	if lock == "" && other != "" || legacyPeers.MatchString(t.releaseScripts()) {
		flags += " --legacy-peer-deps"
	}
	d.locks = []string{cmp.Or(lock, "package-lock.json")}
	if lock == "" {
		if other != "" {
			d.notef("%s cannot be used, so npm installs the dependencies, perhaps in other versions", other)
		}
		// npm would lock what it finds installed: without digests, or only for this machine.
		d.requireLock(d.locks[0], "rm -rf node_modules && npm install --package-lock --package-lock-only"+flags)
	}
	d.run("npm ci" + flags + "  # install scripts tend to download")
}

// legacyPeers matches an installation of the project's own dependencies that leaves out their peers.
var legacyPeers = regexp.MustCompile(`(?m)npm (ci|i|install)( -\S+)* --legacy-peer-deps( -\S+)*$`)
