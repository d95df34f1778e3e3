package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// errorValue matches expressions that are errors by the names that Go programs give them. Reading
// the types would require compiling every package.
var errorValue = regexp.MustCompile(`^(\w+\.)*(err|\w*Err(\(\))?|[eE]rr[A-Z]\w*|errors\.New\(.*\)|fmt\.Errorf\(.*\)|context\.Cause\(.*\))$`)

func TestNoStatementHidesAChangeOfStateOrTheChoiceOfAnError(t *testing.T) {
	t.Parallel()
	positions := token.NewFileSet()
	tree := os.DirFS(testkit.Path())
	testkit.Check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (entry.Name() == "testdata" || name == ".git" || name == "demo") {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		file, err := parser.ParseFile(positions, testkit.Path(name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if advice := adviseOnReadability(node); advice != "" {
				t.Errorf("%v: %s", positions.Position(node.Pos()), advice)
			}
		}
		return nil
	}))
}

func TestTheRuleOnReadabilityFindsEachHiddenStatement(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{
		`if x.kind = kind; kind == long {}`:           true,
		`if n++; n > 1 {}`:                            true,
		`if f(); done {}`:                             true,
		`if err = f(); err == nil {}`:                 true,
		`if a {} else if x = f(); x {}`:               true,
		`switch x = f(); x {}`:                        true,
		`return cmp.Or(ctx.Err(), f())`:               true,
		`m.err = cmp.Or(m.err, f())`:                  true,
		`if err := cmp.Or(f(), g()); err != nil {}`:   true,
		`if x, err = f(); err != nil {}`:              false,
		`if x := f(); x > 0 {}`:                       false,
		`_ = cmp.Or(fault, err.Error())`:              false,
		`err := cmp.Or(rules, NewestRules).Check()`:   false,
		`x, err := read(cmp.Or(path, r.Current()))`:   false,
		`return cmp.Or(compare(a, b), compare(c, d))`: false,
	} {
		file := testkit.Must(parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+code+" }", parser.SkipObjectResolution))
		got := false
		for node := range ast.Preorder(file) {
			got = got || adviseOnReadability(node) != ""
		}
		if got != want {
			t.Errorf("%s: found is %t, want %t", code, got, want)
		}
	}
}

// adviseOnReadability returns how to rewrite a node that breaks a rule of CONTRIBUTING.md, or "".
func adviseOnReadability(node ast.Node) string {
	const ownLine, ownCheck = "change state on a line of its own", "give each error its own if"
	switch n := node.(type) {
	case *ast.IfStmt:
		if changesState(n.Init) && types.ExprString(n.Cond) != "err != nil" {
			return ownLine
		}
	case *ast.SwitchStmt:
		if changesState(n.Init) {
			return ownLine
		}
	case *ast.CallExpr:
		if isOr(n) && slices.ContainsFunc(n.Args, isError) {
			return ownCheck
		}
	case *ast.AssignStmt:
		if isError(n.Lhs[0]) && isOr(n.Rhs[0]) {
			return ownCheck
		}
	}
	return ""
}

// changesState reports whether the statement before a condition does more than declare variables.
func changesState(init ast.Stmt) bool {
	if assignment, ok := init.(*ast.AssignStmt); ok {
		return assignment.Tok != token.DEFINE
	}
	return init != nil
}

func isOr(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	return ok && strings.HasSuffix(types.ExprString(call.Fun), "cmp.Or")
}

func isError(e ast.Expr) bool { return errorValue.MatchString(types.ExprString(e)) }
