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

// lockCommand returns the shell command that writes a template's lock file and adds it to Git's index, or
// "" if there is no such command. The command forces the addition, because libraries often ignore their locks.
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

// supplyNfpmLock adds nfpm's lock files, which are the same for all projects, as support
// files if the draft uses nfpm. It adds nothing if the tree already has one of them, which
// may be for another version.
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

// warnOfMissingLocks warns of each lock file that the build requires and the tree lacks,
// with the command that writes it.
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

// AdviseOnMissingLocks adds to an error the commands that write the lock files which the
// build file names and the commit still lacks.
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
