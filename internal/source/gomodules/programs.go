package gomodules

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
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

// Program is a main package. Both fields contain only the characters that plainPath allows.
type Program struct {
	Dir  string // relative to the module's directory, which is "."
	Name string // of its executable; see [ProgramName]
}

var plainPath = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+$`)

// developerDirs are the names of directories that the search for programs skips, because
// their programs are for a project's developers.
var developerDirs = []string{
	"bench", "benchmark", "benchmarks", "build", "ci", "contrib", "demo", "demos", "doc", "docs", "e2e", "example", "examples",
	"gen", "hack", "integration", "internal", "misc", "node_modules", "sample", "samples", "script", "scripts",
	"test", "testdata", "tests", "third_party", "tools", "vendor",
}

// developerDirsInCmd are the names in developerDirs that are skipped below cmd too. There,
// the other names are names of real programs.
var developerDirsInCmd = []string{"example", "examples", "internal", "testdata", "vendor"}

// findPrograms returns the programs in dirs, sorted by directory. If dirs is empty, it
// searches with [findMainPackages].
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
		duplicate := slices.IndexFunc(programs, func(other Program) bool { return other.Name == p.Name })
		kind, err := s.kindOf(dir)
		switch {
		case err != nil:
			return nil, err
		// A name of only dots and slashes is not a file name.
		case !plainPath.MatchString(p.Dir) || !plainPath.MatchString(p.Name) || strings.Trim(p.Name, "./") == "":
			return nil, fmt.Errorf("program %q in %q has a name that go does not allow: %s", p.Name, p.Dir, packagesAdvice)
		case duplicate >= 0:
			return nil, fmt.Errorf("the programs in %s and %s are both called %s: %s", programs[duplicate].Dir, dir, p.Name, packagesAdvice)
		case kind == pureProgram:
			programs = append(programs, p)
		case kind == cgoProgram:
			return nil, fmt.Errorf("program %s requires cgo, which the built-in rule turns off: "+
				"in .reprosign.yaml, add a command and the packages gcc and libc6-dev, list other programs as go.packages, or write go: false", p.Name)
		default:
			return nil, fmt.Errorf("go.packages: directory %s has no main package for Linux", dir)
		}
	}
	slices.SortFunc(programs, func(a, b Program) int { return strings.Compare(a.Dir, b.Dir) })
	return programs, nil
}

const packagesAdvice = "list the programs to release as go.packages in .reprosign.yaml"

// ProgramName returns the name for the executable of a package: the last element of
// importPath, ignoring a major version suffix such as /v2.
func ProgramName(importPath string) string {
	if prefix, _, ok := module.SplitPathVersion(importPath); ok {
		importPath = prefix
	}
	return path.Base(importPath)
}

// findMainPackages returns the directories of the main packages at the top and below cmd.
// If there are none, it returns those elsewhere in the module. It skips directories for
// developers and those that go ignores.
func findMainPackages(s *scanner) ([]string, error) {
	var topOrCmd, others []string
	err := fs.WalkDir(s.tree, ".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		found := &others
		skipped := developerDirs
		if dir == "." || strings.HasPrefix(dir+"/", "cmd/") {
			found = &topOrCmd
			skipped = developerDirsInCmd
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
	if len(topOrCmd) > 0 {
		return topOrCmd, err
	}
	return others, err
}

// ignoredByGo reports whether dir may hold another module, or has a name that begins with
// "." or "_". The pattern ./... leaves out such directories.
func ignoredByGo(tree fs.FS, dir string) bool {
	_, err := fs.Stat(tree, path.Join(dir, "go.mod"))
	return !errors.Is(err, fs.ErrNotExist) || strings.IndexAny(path.Base(dir), "._") == 0
}

// Limits of the search for programs, in bytes.
const (
	maxHeader  = 64 << 10  // read from the start of each Go file, for its constraints, package and imports
	maxScanned = 256 << 20 // read from all Go files together
)

// kind tells whether a directory builds a program on Linux.
type kind int

const (
	noProgram   kind = iota
	cgoProgram       // a main package only with cgo
	pureProgram      // a main package without cgo
)

// scanner finds main packages. It holds the beginning of one file at a time.
type scanner struct {
	tree   fs.FS
	budget budget
}

func newScanner(tree fs.FS) *scanner {
	return &scanner{tree, budget{kind: "Go files that are searched for programs", limit: maxScanned}}
}

// kindOf returns the kind of dir, reading only as many files as necessary. It ignores
// syntax errors, which the compiler explains better.
func (s *scanner) kindOf(dir string) (kind, error) {
	if info, err := fs.Stat(s.tree, dir); err != nil || !info.IsDir() {
		return noProgram, nil //nolint:nilerr // the caller says that there is no program
	}
	entries, err := fs.ReadDir(s.tree, dir)
	if err != nil {
		return noProgram, err
	}
	found := noProgram
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		if info, err := fs.Stat(s.tree, name); err != nil || !info.Mode().IsRegular() { // follows a link
			continue
		}
		header, err := s.budget.readStart(s.tree, name, maxHeader)
		if err != nil {
			return noProgram, fmt.Errorf("%w; %s", err, packagesAdvice)
		}
		// Skip files that are excluded both without and with cgo.
		withoutCgo := matches(e.Name(), header, false)
		if !withoutCgo && !matches(e.Name(), header, true) {
			continue
		}
		file, _ := parser.ParseFile(token.NewFileSet(), name, header, parser.ImportsOnly|parser.SkipObjectResolution)
		importsC := slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"C"` })
		switch pkg := file.Name.Name; {
		case pkg == "" || pkg == "documentation": // go ignores the latter
		case pkg != "main":
			return noProgram, nil
		case withoutCgo && !importsC:
			return pureProgram, nil
		default:
			found = cgoProgram
		}
	}
	return found, nil
}

// matches reports whether the name and build constraints of a file select it, with cgo
// enabled or not. header is the start of the file. It assumes linux/amd64 and the tags in
// releaseTags, so that the result is the same on all machines.
func matches(name string, header []byte, cgo bool) bool {
	c := build.Context{
		GOOS: "linux", GOARCH: "amd64", Compiler: "gc", CgoEnabled: cgo, ReleaseTags: releaseTags,
		OpenFile: func(string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(header)), nil },
	}
	match, err := c.MatchFile(".", name)
	return match && err == nil
}

// releaseTags satisfy constraints such as go1.21, including constraints for future versions.
var releaseTags = func() (tags []string) {
	for minor := range 100 {
		tags = append(tags, fmt.Sprintf("go1.%d", minor))
	}
	return tags
}()
