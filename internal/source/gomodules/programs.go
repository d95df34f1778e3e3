package gomodules

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// maxPrograms bounds the programs of one module.
const maxPrograms = 256

// Program is a main package. Both members contain only characters that need no quoting.
type Program struct {
	Dir  string // relative to the top of the tree, which is "."
	Name string // what go calls its executable
}

var plainPath = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+$`)

// unreleased are names of directories whose programs are for a project's developers.
var unreleased = []string{
	"bench", "benchmark", "benchmarks", "build", "ci", "contrib", "demo", "demos", "doc", "docs", "e2e", "example", "examples",
	"gen", "hack", "integration", "internal", "misc", "node_modules", "sample", "samples", "script", "scripts",
	"test", "testdata", "tests", "third_party", "tools", "vendor",
}

// unreleasedCommands are those of them that are skipped below cmd too. There the others are
// names of programs.
var unreleasedCommands = []string{"example", "examples", "internal", "testdata", "vendor"}

// findPrograms returns the programs in dirs. Without dirs, it returns those that users expect.
func findPrograms(tree fs.FS, dirs []string) ([]Program, error) {
	goMod, err := modBudget().read(tree, "go.mod")
	if err != nil {
		return nil, err
	}
	modulePath := modfile.ModulePath(goMod)
	s := newScanner(tree)
	if len(dirs) == 0 {
		if dirs, err = findMainPackages(s); err != nil {
			return nil, err
		}
	}
	if len(dirs) > maxPrograms {
		return nil, fmt.Errorf("the module has more than %d programs: %s", maxPrograms, packagesAdvice)
	}
	var programs []Program
	for _, dir := range dirs {
		dir = path.Clean(dir)
		p := Program{Dir: dir, Name: ProgramName(path.Join(modulePath, dir))}
		twin := slices.IndexFunc(programs, func(other Program) bool { return other.Name == p.Name })
		kind, err := s.kindOf(dir)
		switch {
		case err != nil:
			return nil, err
		case !plainPath.MatchString(p.Dir) || !plainPath.MatchString(p.Name) || strings.Trim(p.Name, "./") == "":
			return nil, fmt.Errorf("program %q in %q has a name that go does not allow: %s", p.Name, p.Dir, packagesAdvice)
		case twin >= 0:
			return nil, fmt.Errorf("the programs in %s and %s are both called %s: %s", programs[twin].Dir, dir, p.Name, packagesAdvice)
		case kind == pureProgram:
			programs = append(programs, p)
		case kind == cgoProgram:
			return nil, fmt.Errorf("program %s requires cgo, which the built-in rule turns off: "+
				"in .reprosign.yaml, give a command and the packages gcc and libc6-dev, list other programs as go.packages, or write go: false", p.Name)
		default:
			return nil, fmt.Errorf("go.packages: directory %s has no main package for Linux", dir)
		}
	}
	slices.SortFunc(programs, func(a, b Program) int { return strings.Compare(a.Dir, b.Dir) })
	return programs, nil
}

const packagesAdvice = "list those to release as go.packages in .reprosign.yaml"

// ProgramName is what go calls the program of a package: without the /v2 of a later major version.
func ProgramName(importPath string) string {
	if prefix, _, ok := module.SplitPathVersion(importPath); ok {
		importPath = prefix
	}
	return path.Base(importPath)
}

// findMainPackages returns the directories of the main packages at the top and below cmd. If
// there are none, it returns all others.
func findMainPackages(s *scanner) ([]string, error) {
	var usual, others []string
	err := fs.WalkDir(s.tree, ".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		found := &others
		skipped := unreleased
		if dir == "." || strings.HasPrefix(dir+"/", "cmd/") {
			found = &usual
			skipped = unreleasedCommands
		}
		if dir != "." && (slices.Contains(skipped, d.Name()) || ignoredByGo(s.tree, dir)) {
			return fs.SkipDir
		}
		kind, err := s.kindOf(dir)
		if kind != noProgram {
			*found = append(*found, dir)
		}
		return err
	})
	if len(usual) > 0 {
		return usual, err
	}
	return others, err
}

// ignoredByGo reports whether the pattern ./... leaves out a directory: for its name, or
// because it is another module.
func ignoredByGo(tree fs.FS, dir string) bool {
	_, err := fs.Stat(tree, path.Join(dir, "go.mod"))
	return !errors.Is(err, fs.ErrNotExist) || strings.IndexAny(path.Base(dir), "._") == 0
}
