package gomodules

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"go/version"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// Locks holds the Go dependencies that are pinned by checksum files such as go.sum. A
// project lists these files under "locks" in its build file, .reprosign.yaml, so that they
// are downloaded before the build.
type Locks struct {
	// first is the workspace of the first checksum file. It determines the toolchain if
	// [Locks.Extend] gets no module.
	first *workspace
	// minToolchain is the oldest toolchain that satisfies all go lines. minToolchainFile is
	// the file that requires it.
	minToolchain, minToolchainFile string
	files                          []File
}

// ModFile returns the path of the go.mod, go.work or NAME.mod file that belongs to
// sumFile, a checksum file such as go.sum.
func ModFile(sumFile string) string {
	if path.Base(sumFile) == "go.work.sum" {
		return strings.TrimSuffix(sumFile, ".sum")
	}
	return strings.TrimSuffix(sumFile, ".sum") + ".mod"
}

// ReadLocks reads one or more checksum files: go.sum, go.work.sum, or NAME.sum next to
// NAME.mod. A checksum file may be missing, because go writes no empty file, but its
// [ModFile] must exist.
func ReadLocks(tree fs.FS, names []string) (*Locks, error) { return readLocks(tree, names, false) }

// ReadAllSums returns a module that depends on every file that the checksum files pin, or
// nil if they pin none. Unlike a build, go mod tidy requires all of them, including the
// modules that only the tests of dependencies import.
func ReadAllSums(tree fs.FS, names []string) (*Module, error) {
	l, err := readLocks(tree, names, true)
	if err != nil || l.files == nil {
		return nil, err
	}
	return l.Dependencies(), nil
}

// readLocks rejects invalid lines in the checksum files names, and merges their
// dependencies. If everyZip is true, it also includes the zip files that no build uses.
func readLocks(tree fs.FS, names []string, everyZip bool) (*Locks, error) {
	l := &Locks{}
	for _, name := range names {
		w, err := workspaceOf(tree, name)
		if missing, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(missing, fs.ErrNotExist) {
			// Do not wrap the PathError: a command would mistake it for a mistyped
			// argument, and give the wrong advice.
			return nil, fmt.Errorf("%s: the source has no file %q; commit that file, or fix the path in locks", name, missing.Path)
		}
		if err != nil {
			return nil, err
		}
		w.strict = true
		w.everyZip = everyZip
		files, err := w.dependencies(tree)
		if err != nil {
			return nil, err
		}
		if l.files, err = union(l.files, files); err != nil {
			return nil, err
		}
		l.first = cmp.Or(l.first, w)
		if version.Compare(w.minToolchain(), l.minToolchain) > 0 {
			l.minToolchain = w.minToolchain()
			l.minToolchainFile = ModFile(name)
		}
	}
	return l, nil
}

// workspaceOf returns the workspace or single module for which the go command uses
// sumFile.
func workspaceOf(tree fs.FS, sumFile string) (*workspace, error) {
	sizeLimit := modBudget()
	dir := path.Dir(sumFile)
	w := &workspace{modules: map[string]*modfile.File{}}
	if path.Base(sumFile) == "go.work.sum" {
		return w, w.readWork(tree, ModFile(sumFile), sizeLimit)
	}
	// A go.sum belongs to the nearest go.work if that uses its module. Otherwise, and for
	// NAME.sum, the module stands alone.
	if work, found := findWork(tree, dir); found && path.Base(sumFile) == "go.sum" {
		if err := w.readWork(tree, work, sizeLimit); err != nil || w.modules[dir] != nil {
			return w, err
		}
	}
	return readModule(tree, ModFile(sumFile), sizeLimit)
}

// findWork returns the nearest go.work in or above a directory.
func findWork(tree fs.FS, dir string) (name string, found bool) {
	for ; ; dir = path.Dir(dir) {
		name = path.Join(dir, "go.work")
		if _, err := fs.Stat(tree, name); err == nil || dir == "." {
			return name, err == nil
		}
	}
}

// checkSums returns an error for the first nonblank line of data that [Sums] would skip.
func checkSums(name string, data []byte) error {
	n := 0
	for line := range bytes.Lines(data) {
		n++
		if len(bytes.TrimSpace(line)) > 0 && slices.Collect(Sums(line)) == nil {
			return fmt.Errorf("%s: line %d: expected a module, a version and an h1: sum; remove the line, and run go mod tidy", name, n)
		}
	}
	return nil
}

// union merges a and b without duplicates, sorted by name. It fails if a file has two
// different sums, or if there are more than MaxFiles.
func union(a, b []File) ([]File, error) {
	byName := map[string]File{}
	for _, f := range slices.Concat(a, b) {
		switch other, known := byName[f.Name()]; {
		case known && other.Sum != f.Sum:
			return nil, fmt.Errorf("%s: %v has a different sum than in %s; remove both lines, and run go mod tidy", f.location(), f.Module, other.location())
		case known:
		case len(byName) == MaxFiles:
			return nil, fmt.Errorf("%s: more than %d files of Go modules are locked; run go mod tidy", f.location(), MaxFiles)
		default:
			byName[f.Name()] = f
		}
	}
	var files []File
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		files = append(files, byName[name])
	}
	return files, nil
}

// Dependencies returns a module that has only the locked files and no toolchain, for a
// build whose environment provides Go.
func (l *Locks) Dependencies() *Module { return &Module{dependencies: l.files} }

// Extend returns a copy of top, the module at the top of the project, with the locked files
// added. top may be nil. The toolchain is raised to satisfy the go lines of the locked
// modules. If the source names a toolchain that is too old for them, Extend fails instead.
func (l *Locks) Extend(top *Module, o Options) (_ *Module, err error) {
	var m Module
	if top != nil {
		m = *top
	} else if err := m.setToolchain(l.first, o); err != nil {
		return nil, err
	}
	if m.namedToolchain != "" && version.Compare(m.namedToolchain, l.minToolchain) < 0 {
		return nil, fmt.Errorf("%s requires %s, but the toolchain is %s; name a later toolchain as go.toolchain in the build file", l.minToolchainFile, l.minToolchain, m.namedToolchain)
	}
	m.minToolchain = later(m.minToolchain, l.minToolchain)
	if m.dependencies, err = union(m.dependencies, l.files); err != nil {
		return nil, err
	}
	return &m, checkRelease(m.Toolchain())
}
