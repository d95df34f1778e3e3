package gomodules

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Limits of the search for programs, in bytes.
const (
	maxHeader  = 64 << 10  // read of one source file, for its constraints, package and imports
	maxScanned = 256 << 20 // read of all
)

// kind is what a directory or a source file gives on Linux.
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

// kindOf reads the files of a directory until its kind is known. A file with errors is left to
// the compiler, which explains them better.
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
		pure := matches(e.Name(), header, false)
		if !pure && !matches(e.Name(), header, true) {
			continue
		}
		file, _ := parser.ParseFile(token.NewFileSet(), name, header, parser.ImportsOnly|parser.SkipObjectResolution)
		importsC := slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"C"` })
		switch pkg := file.Name.Name; {
		case pkg == "" || pkg == "documentation": // go ignores the latter
		case pkg != "main":
			return noProgram, nil
		case pure && !importsC:
			return pureProgram, nil
		default:
			found = cgoProgram
		}
	}
	return found, nil
}

// matches reports whether a file's name and constraints select it. It asks for a fixed platform
// and version of Go, so that the answer is the same on all machines.
func matches(name string, header []byte, cgo bool) bool {
	c := build.Context{
		GOOS: "linux", GOARCH: "amd64", Compiler: "gc", CgoEnabled: cgo, ReleaseTags: releaseTags,
		OpenFile: func(string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(header)), nil },
	}
	match, err := c.MatchFile(".", name)
	return match && err == nil
}

// releaseTags satisfy constraints such as go1.21, also those of future versions.
var releaseTags = func() (tags []string) {
	for minor := range 100 {
		tags = append(tags, fmt.Sprintf("go1.%d", minor))
	}
	return tags
}()
