package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// uncheckedInterfaces are the optional interfaces that have no check at compile time, each with the
// reason why a missing method permits nothing. An interface without a name is listed by its file.
var uncheckedInterfaces = map[string]string{
	"attest/openpgp/publickey.go":            "every public key of the standard library has Equal",
	"internal/keys/signingkey/uses.go":       "every public key of the standard library has Equal",
	"signer/key/key.go":                      "every public key of the standard library has Equal",
	"coordinator/store/release_deliver.go":   "the upload fails if the state of the hash cannot be stored",
	"coordinator/store/db_open.go":           "it only shortens the text of an error",
	"cmd/internal/console.errorWithCommands": "it only changes how an error is printed",
	"cmd/internal/console.errorWithLines":    "it only adds lines to the advice of an error",
	"internal/base/failure.advisor":          "it only adds advice to an error",
	"internal/base/failure.exitStatuser":     "any other error also ends a program with a failure",
}

// A type assertion that stops matching still compiles, and the program goes on without the method.
func TestEveryOptionalInterfaceIsCheckedAtCompileTime(t *testing.T) {
	t.Parallel()
	unchecked := findUncheckedInterfaces(t, os.DirFS(testkit.Path()))
	for _, name := range unchecked {
		if uncheckedInterfaces[name] == "" {
			t.Errorf("%s: an optional interface has no check at compile time; require its methods in a parameter or field, "+
				"or add `var _ Interface = (*Type)(nil)`, as docs/develop/releasing.md explains", name)
		}
	}
	for name := range uncheckedInterfaces {
		if !slices.Contains(unchecked, name) {
			t.Errorf("%s needs no exception any more; remove it from uncheckedInterfaces", name)
		}
	}
}

func TestEveryFormOfATypeAssertionIsFound(t *testing.T) {
	t.Parallel()
	tree := fstest.MapFS{
		"a/a.go": {Data: []byte(`package a
			type (Asserted interface{}; Switched interface{}; Argument interface{}; Checked interface{}; Struct struct{})
			func f(x any) { _ = x.(Asserted); _ = x.(Checked); _ = x.(Struct) }`)},
		"a/a_test.go": {Data: []byte(`package a; var _ Asserted = Struct{}`)},
		"b/b.go": {Data: []byte(`package b
			import other "` + module + `/a"
			var _ other.Checked = other.Struct{}
			func f(x any) { switch x.(type) { case other.Switched: }; as[other.Argument](x); _ = x.(interface{ M() }) }`)},
	}
	want := []string{"a.Argument", "a.Asserted", "a.Switched", "b/b.go"}
	if got := findUncheckedInterfaces(t, tree); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// findUncheckedInterfaces returns the module's interfaces that the product looks for at run time,
// and that no `var _` declaration of the product checks. It reads only the syntax, to be quick.
func findUncheckedInterfaces(t *testing.T, tree fs.FS) []string {
	t.Helper()
	isInterface, asserted, checked := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for name, file := range parseProduct(t, tree) {
		for node := range ast.Preorder(file) {
			for _, expr := range assertedTypes(node) {
				asserted[typeName(name, file, expr)] = true
			}
			switch node := node.(type) {
			case *ast.InterfaceType:
				isInterface[typeName(name, file, node)] = true
			case *ast.TypeSpec:
				if _, ok := node.Type.(*ast.InterfaceType); ok {
					isInterface[typeName(name, file, node.Name)] = true
				}
			case *ast.ValueSpec:
				if node.Names[0].Name == "_" {
					checked[typeName(name, file, node.Type)] = true
				}
			}
		}
	}
	maps.DeleteFunc(asserted, func(name string, _ bool) bool { return !isInterface[name] || checked[name] })
	return slices.Sorted(maps.Keys(asserted))
}

// assertedTypes returns the types that a node looks for at run time. The type argument of a call
// counts too, because a function such as errors.AsType asserts it.
func assertedTypes(node ast.Node) (all []ast.Expr) {
	switch node := node.(type) {
	case *ast.TypeAssertExpr:
		all = append(all, node.Type)
	case *ast.TypeSwitchStmt:
		for _, clause := range node.Body.List {
			all = append(all, clause.(*ast.CaseClause).List...)
		}
	case *ast.CallExpr:
		if generic, ok := node.Fun.(*ast.IndexExpr); ok {
			all = append(all, generic.Index)
		}
	}
	return all
}

// typeName returns DIRECTORY.NAME for a named type of the module, and the name of the file for an
// interface without a name. For any other expression it returns "".
func typeName(fileName string, file *ast.File, expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.InterfaceType:
		return fileName
	case *ast.Ident:
		return path.Dir(fileName) + "." + expr.Name
	case *ast.SelectorExpr:
		for _, spec := range file.Imports {
			dir, own := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			local := path.Base(dir)
			if spec.Name != nil {
				local = spec.Name.Name
			}
			if qualifier, ok := expr.X.(*ast.Ident); ok && own && qualifier.Name == local {
				return dir + "." + expr.Sel.Name
			}
		}
	}
	return ""
}

// parseProduct returns the Go files that are not only for tests, by their names.
func parseProduct(t *testing.T, tree fs.FS) map[string]*ast.File {
	t.Helper()
	files := map[string]*ast.File{}
	testkit.Check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (servesTests(name) || name == ".git" || name == "demo" || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		files[name], err = parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		return err
	}))
	return files
}
