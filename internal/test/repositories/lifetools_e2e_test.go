//go:build e2e

package repositories_test

import (
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest/policy"
)

// repoTool describes how an operator manages the repository www with one tool. The script
// "sign" runs a hook with the flags in the variable OPTIONS.
type repoTool struct {
	name    string
	format  policy.IndexFormat
	refused int // the tool's exit status if the signer refuses
	start   func(l *repoFixture)
	// command prepares an edit, and returns the command that publishes it.
	command func(l *repoFixture, e edit) []string
	// undo takes an edit that was not published out of the tool's own database.
	undo func(l *repoFixture, e edit)
}

var repoTools = []repoTool{
	{"reprepro", policy.IndexApt, 255, startReprepro, repreproCommand, undoReprepro},
	{"aptly", policy.IndexApt, 3, startAptly, aptlyCommand, undoAptly},
	{"repo-add", policy.IndexPacman, 3, startRepoAdd, repoAddCommand, func(*repoFixture, edit) {}},
	{"publish-apt", policy.IndexApt, 3, startPublish, publishCommand, func(*repoFixture, edit) {}},
	{"publish-pacman", policy.IndexPacman, 3, startPublish, publishCommand, func(*repoFixture, edit) {}},
}

func (l *repoFixture) writeSign(command string) {
	l.Write(l.t, "sign", "#!/bin/sh\nexec "+command+` $OPTIONS "$@"`+"\n")
	l.must(os.Chmod(l.in("sign"), 0o755))
}

func packageNames(files []*packageFile) (names []string) {
	for _, f := range files {
		names = append(names, f.name)
	}
	return names
}

// reverse returns the packages to remove and the files to add in order to undo the refused
// edit e.
func (l *repoFixture) reverse(e edit) (remove []string, add []string) {
	if e.add != nil {
		remove = append(remove, e.add.name)
	}
	for _, name := range append(packageNames(e.remove), remove...) {
		if f := l.listed[name]; f != nil {
			add = append(add, f.path)
		}
	}
	return remove, add
}

func startReprepro(l *repoFixture) {
	l.writeSign(l.hooks + "/reprepro-sign")
	l.Write(l.t, "conf/options", "outdir +b/www\n")
	l.Write(l.t, "conf/distributions", "Codename: stable\nArchitectures: amd64\nComponents: main\nSignWith: ! +b/sign\n")
}

// repreproWithoutExport runs a reprepro action that changes only its database. It does
// nothing if args is empty.
func (l *repoFixture) repreproWithoutExport(action string, args ...string) {
	if len(args) > 0 {
		l.Run(l.t, 0, append([]string{"reprepro", "--export=silent-never", "--keepunreferencedfiles", action, "stable"}, args...)...)
	}
}

func repreproCommand(l *repoFixture, e edit) []string {
	switch {
	case e.add != nil:
		if old := l.listed[e.add.name]; old != nil && old.number > e.add.number {
			l.repreproWithoutExport("remove", old.name) // or reprepro skips the lower version
		}
		return []string{"reprepro", "includedeb", "stable", e.add.path}
	case e.remove != nil:
		return append([]string{"reprepro", "remove", "stable"}, packageNames(e.remove)...)
	default:
		return []string{"reprepro", "export", "stable"}
	}
}

func undoReprepro(l *repoFixture, e edit) {
	remove, add := l.reverse(e)
	l.repreproWithoutExport("remove", remove...)
	l.repreproWithoutExport("includedeb", add...)
}

func startAptly(l *repoFixture) {
	l.writeSign(l.hooks + "/aptly-sign")
	l.Write(l.t, ".aptly.conf", fmt.Sprintf(`{"rootDir": %q}`, l.in("aptly")))
	l.aptly("create", nil)
	l.Run(l.t, 0, "aptly", "publish", "repo", "-skip-signing", "-skip-contents", "-acquire-by-hash", "-architectures=amd64", "-distribution=stable", "ours")
}

func (l *repoFixture) aptly(action string, args []string) {
	if len(args) > 0 || action == "create" {
		l.Run(l.t, 0, append([]string{"aptly", "repo", action, "ours"}, args...)...)
	}
}

func aptlyCommand(l *repoFixture, e edit) []string {
	l.aptly("remove", packageNames(e.remove))
	if e.add != nil {
		l.aptly("remove", []string{e.add.name}) // aptly would list both versions
		l.aptly("add", []string{e.add.path})
	}
	l.Run(l.t, 0, "aptly", "publish", "update", "-skip-signing", "stable")
	return []string{"./sign", "aptly/public", "www", "stable"}
}

func undoAptly(l *repoFixture, e edit) {
	remove, add := l.reverse(e)
	l.aptly("remove", remove)
	l.aptly("add", add)
}

func startRepoAdd(l *repoFixture) { l.writeSign(l.hooks + "/repo-sign") }

func repoAddCommand(l *repoFixture, e edit) []string {
	const database = "www/main.db.tar.gz"
	switch {
	case e.add != nil:
		l.Write(l.t, "www/"+e.add.path, string(l.read(e.add.path)))
		return []string{"./sign", "repo-add", "-R", database, "www/" + e.add.path}
	case e.remove != nil:
		return append([]string{"./sign", "repo-remove", database}, packageNames(e.remove)...)
	default:
		return []string{"./sign", "repo-add", database}
	}
}

func startPublish(l *repoFixture) { l.writeSign("reprosign publish") }

func publishCommand(_ *repoFixture, e edit) []string {
	command := []string{"./sign", "www"}
	if e.add != nil {
		command = append(command, e.add.path)
	}
	for _, f := range e.remove {
		command = append(command, "--remove", f.path)
	}
	return command
}
