package scaffold

import (
	"context"
	"path"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

const (
	cargoLock = "Cargo.lock"
	npmLock   = "package-lock.json"
)

// lockCommand returns the shell command that writes the lock file named file and adds it to
// Git's index, or "" if none is known. Builds have no network, so they need their
// dependencies in committed lock files. The command forces the addition, because libraries
// often list their lock files in .gitignore.
func lockCommand(ctx context.Context, t *tree, file string) string {
	const add = " && git add --force "
	switch file {
	case cargoLock:
		return "cargo generate-lockfile" + add + file
	case npmLock:
		// npm would lock what it finds installed: without digests, or only for this machine.
		return "rm -rf node_modules && npm install --package-lock --package-lock-only" + npmInstallFlags(t) + add + file
	case goreleaser.NfpmLock:
		return goreleaser.NfpmLockCommand + add + path.Dir(file)
	case project.PythonLock:
		if p, err := t.readWithoutBuildFile(ctx); err == nil && p.LockCommand() != "" {
			return p.LockCommand() + add + file
		}
	}
	return ""
}

// supplyNfpmLock adds the lock files of the packaging tool nfpm to the draft (the build
// file under construction) if it uses nfpm, so that they are written with the build file.
// They are the same for all projects. It adds nothing if the tree already has one of them,
// which may be for another version.
func (d *draft) supplyNfpmLock(t *tree) {
	if !slices.Contains(d.locks, goreleaser.NfpmLock) {
		return
	}
	files := goreleaser.NfpmLockFiles()
	for name := range files {
		if t.has(name) {
			return
		}
	}
	d.supportFiles = files
}

// warnOfMissingLocks warns of each lock file of the draft that is neither in the tree nor
// written with the build file, with the command that writes it. It also warns if the build
// uses Go and the module cannot be read.
func (d *draft) warnOfMissingLocks(ctx context.Context, t *tree) {
	if d.usesGo(t) {
		// go.sum needs no entry in locks. If it lacks a module, the error names go mod tidy.
		if _, err := t.goModule(d.toolchain); err != nil {
			d.warnf("the build will fail: %v", err)
		}
	}
	for _, file := range d.locks {
		if !t.has(file) && d.supportFiles[file] == "" {
			d.warnf("the build requires %s; write it now, and commit it later with the build file: %s", file, lockCommand(ctx, t, file))
		}
	}
}

// AdviseOnMissingLocks adds to err the commands that write missing lock files. It covers
// the lock files of the templates, such as Cargo.lock, that the build file names and the
// commit lacks.
func AdviseOnMissingLocks(ctx context.Context, s Source, err error) error {
	t := &tree{Source: s}
	named := project.LockPaths([]byte(t.text(project.FileName)), s.subdirectory)
	for _, file := range []string{cargoLock, npmLock, goreleaser.NfpmLock, project.PythonLock} {
		if t.has(file) || !slices.Contains(named, path.Join(s.subdirectory, file)) {
			continue
		}
		if command := lockCommand(ctx, t, file); command != "" {
			err = failure.Advise(err, "to write %s, run this in the directory of %s: %s", file, project.FileName, command)
		}
	}
	return err
}
