package gomodules

import (
	"cmp"
	"errors"
	"fmt"
	"go/version"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// workspace is the set of modules that a go.work file lists, or a single module if there is
// no such file.
type workspace struct {
	dir       string                   // of go.work, or else of the module
	work      *modfile.WorkFile        // nil without go.work
	modules   map[string]*modfile.File // by directory
	goLine    *modfile.Go
	toolchain *modfile.Toolchain
	strict    bool // reject invalid lines in checksum files instead of skipping them
	everyZip  bool // make dependencies list even the zip files that no build uses
}

// readWorkspace reads the module in a directory, and the go.work beside or above it. If
// there is such a go.work, its go and toolchain lines replace those of the module.
func readWorkspace(tree fs.FS, dir string) (*workspace, error) {
	b := modBudget()
	w, err := readModule(tree, path.Join(dir, "go.mod"), b)
	if err != nil {
		return nil, err
	}
	work, found := findWork(tree, dir)
	if !found {
		return w, nil
	}
	return w, w.readWork(tree, work, b)
}

// readModule returns the workspace of one module file.
func readModule(tree fs.FS, name string, b *budget) (*workspace, error) {
	f, err := readGoMod(tree, name, b)
	if err != nil {
		return nil, err
	}
	return &workspace{dir: path.Dir(name), modules: map[string]*modfile.File{path.Dir(name): f}, goLine: f.Go, toolchain: f.Toolchain}, nil
}

// readWork reads the go.work file name, and adds it and the modules that it uses to w.
func (w *workspace) readWork(tree fs.FS, name string, b *budget) error {
	data, err := b.read(tree, name)
	if err != nil {
		return err
	}
	if w.work, err = modfile.ParseWork(name, data, nil); err != nil {
		return err
	}
	if len(w.work.Use) > maxUses {
		return fmt.Errorf("%s has more than %d use lines", name, maxUses)
	}
	w.dir = path.Dir(name)
	w.goLine = w.work.Go
	w.toolchain = w.work.Toolchain
	for _, use := range w.work.Use {
		dir := path.Join(path.Dir(name), use.Path)
		if path.IsAbs(use.Path) || !fs.ValidPath(dir) {
			return fmt.Errorf("%s uses %q, which is outside the repository: remove that line, or do not commit go.work", name, use.Path)
		}
		if w.modules[dir] != nil {
			continue
		}
		if w.modules[dir], err = readGoMod(tree, path.Join(dir, "go.mod"), b); err != nil {
			return fmt.Errorf("%s uses %q: %w", name, use.Path, err)
		}
	}
	return nil
}

func readGoMod(tree fs.FS, name string, b *budget) (*modfile.File, error) {
	data, err := b.read(tree, name)
	if err != nil {
		return nil, err
	}
	f, err := modfile.Parse(name, data, nil)
	if err != nil {
		return nil, err
	}
	if f.Module == nil {
		return nil, fmt.Errorf("%s has no module line", name)
	}
	return f, nil
}

// budget limits the bytes that are read from one kind of files. With symlinks, a small tree
// can appear to have any number of large files.
type budget struct {
	kind        string
	limit, used int
}

func modBudget() *budget { return &budget{kind: "go.mod and go.work files", limit: maxModBytes} }

// read returns a whole file. It requests one byte more than is left, so that a file that is
// too large causes an error.
func (b *budget) read(tree fs.FS, name string) ([]byte, error) {
	return b.readStart(tree, name, b.limit-b.used+1)
}

// readStart returns at most the first n bytes of a file.
func (b *budget) readStart(tree fs.FS, name string, n int) ([]byte, error) {
	f, err := tree.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(n)))
	b.used += len(data)
	if b.used > b.limit {
		return nil, fmt.Errorf("the %s are larger than %d MiB together", b.kind, b.limit>>20)
	}
	return data, err
}

// atLeast reports whether a go line, which may be missing, names at least that version.
func atLeast(line *modfile.Go, least string) bool {
	return line != nil && version.Compare("go"+line.Version, least) >= 0
}

// vendored reports whether the workspace has a vendor/modules.txt that makes the go command
// read the dependencies from the vendor directory.
func (w *workspace) vendored(tree fs.FS) bool {
	const mark = "## workspace"
	start, err := modBudget().readStart(tree, path.Join(w.dir, "vendor/modules.txt"), len(mark))
	// Go uses the vendor directory by default since 1.14, but only if it fits the mode:
	// modules.txt must begin with mark if there is a go.work, and must not otherwise.
	return err == nil && atLeast(w.goLine, "go1.14") && (string(start) == mark) == (w.work != nil)
}

// dependencies lists the files to download: the go.mod files that the checksum files pin,
// and the pinned zip files of the required modules. It lists all pinned zip files if
// w.everyZip is set, or if a go.mod is too old to require every module that a build uses.
func (w *workspace) dependencies(tree fs.FS) ([]File, error) {
	sums, err := w.readSums(tree)
	if err != nil {
		return nil, err
	}
	replacements := w.replacements()
	required := map[module.Version]bool{}
	requiresAreComplete := true
	for _, dir := range w.dirs() {
		// Since Go 1.17, go.mod lists every module that provides a package. go.sum also has
		// those that only tests of dependencies import.
		requiresAreComplete = requiresAreComplete && atLeast(w.modules[dir].Go, "go1.17")
		for _, r := range w.modules[dir].Require {
			place := fmt.Sprintf("%s: line %d", w.modules[dir].Syntax.Name, r.Syntax.Start.Line)
			used, err := resolve(replacements, r.Mod)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", place, err)
			}
			required[used] = true
			// A direct requirement needs a line in go.sum, for its go.mod or its zip file,
			// unless a directory replaces it. A workspace is not checked, because another
			// of its modules may require a later version, which is then used.
			if w.work == nil && !r.Indirect && used.Version != "" && sums[File{Module: used}].Sum+sums[File{Module: used, Zip: true}].Sum == "" {
				return nil, fmt.Errorf("%s: %s has no line for %q: run go mod tidy, and commit both files", place, w.sumFileOf(dir), used)
			}
		}
	}
	var files []File
	for _, f := range sums {
		if !f.Zip || w.everyZip || !requiresAreComplete || required[f.Module] {
			files = append(files, f)
		}
	}
	if len(files) > MaxFiles {
		return nil, fmt.Errorf("%s lists more than %d files: run go mod tidy", files[MaxFiles].sumFile, MaxFiles)
	}
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Name(), b.Name()) })
	return files, nil
}

func (w *workspace) dirs() []string { return slices.Sorted(maps.Keys(w.modules)) }

// sumFileOf returns the path of the checksum file for the module in dir.
func (w *workspace) sumFileOf(dir string) string {
	return strings.TrimSuffix(w.modules[dir].Syntax.Name, ".mod") + ".sum"
}

// readSums merges the workspace's checksum files. The keys of the result have only Module
// and Zip set. A missing file is not an error, since a module without dependencies has
// none.
func (w *workspace) readSums(tree fs.FS) (map[File]File, error) {
	var names []string
	for _, dir := range w.dirs() {
		names = append(names, w.sumFileOf(dir))
	}
	if w.work != nil {
		names = append(names, w.work.Syntax.Name+".sum")
	}
	sums := map[File]File{}
	b := &budget{kind: "go.sum files", limit: MaxSumBytes}
	for _, name := range names {
		data, err := b.read(tree, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if w.strict {
			if err := checkSums(name, data); err != nil {
				return nil, err
			}
		}
		for f := range Sums(data) {
			f.sumFile = name
			key := File{Module: f.Module, Zip: f.Zip}
			if other := sums[key].Sum; other != "" && other != f.Sum {
				return nil, fmt.Errorf("%s has a second sum for %v: remove both lines, and run go mod tidy", f.location(), f.Module)
			}
			sums[key] = f
		}
	}
	return sums, nil
}

// replacement is the right side of a replace line, and the directory of the file that has it.
type replacement struct {
	by  module.Version // a directory has no version
	dir string
}

// replacements returns the replace lines by their left side. For the same left side, a line
// in go.work takes precedence.
func (w *workspace) replacements() map[module.Version]replacement {
	all := map[module.Version]replacement{}
	add := func(dir string, lines []*modfile.Replace) {
		for _, r := range lines {
			all[r.Old] = replacement{r.New, dir}
		}
	}
	for _, dir := range w.dirs() {
		add(dir, w.modules[dir].Replace)
	}
	if w.work != nil {
		add(path.Dir(w.work.Syntax.Name), w.work.Replace)
	}
	return all
}

// resolve returns the replacement of required, or required itself if it has none. For a
// directory, the result has no version. It fails if that directory is outside the
// repository.
func resolve(replacements map[module.Version]replacement, required module.Version) (module.Version, error) {
	// A replace line for this exact version takes precedence over one for all versions.
	r := cmp.Or(replacements[required], replacements[module.Version{Path: required.Path}], replacement{by: required})
	if r.by.Version == "" && (path.IsAbs(r.by.Path) || !fs.ValidPath(path.Join(r.dir, r.by.Path))) {
		return module.Version{}, fmt.Errorf("module %q is replaced by %q, which is outside the repository: "+
			"require a published version, or run go mod vendor and commit the directory vendor", required.Path, r.by.Path)
	}
	return r.by, nil
}
