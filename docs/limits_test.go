package docs_test

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const root = ".."

var (
	quantity = regexp.MustCompile(`(\d+(?:,\d{3})*)(?: (KiB|MiB|GiB|second|minute|hour|day))?`)
	named    = regexp.MustCompile("`(\\w+\\.\\w+)`")

	units = map[string]int64{
		"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
		"second": int64(time.Second), "minute": int64(time.Minute), "hour": int64(time.Hour), "day": int64(24 * time.Hour),
	}
)

// In each row, the numbers between the first and the last cell are the constants in the last.
// The test reads the source, since many of them are not exported.
func TestThePageOfLimitsAgreesWithTheCode(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(root, "docs/reference/limits.md"))
	if err != nil {
		t.Fatal(err)
	}
	constants, rows := readConstants(t), 0
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(line, "| \n"), "|")
		last := strings.TrimSpace(cells[len(cells)-1])
		if !strings.HasPrefix(line, "|") || last == "Constant" || last == "---" {
			continue
		}
		rows++
		var documented, actual []int64
		for _, m := range quantity.FindAllStringSubmatch(strings.Join(cells[1:len(cells)-1], "|"), -1) {
			n, err := strconv.ParseInt(strings.ReplaceAll(m[1], ",", ""), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			documented = append(documented, n*units[m[2]])
		}
		for _, m := range named.FindAllStringSubmatch(last, -1) {
			n, ok := constant.Int64Val(evaluate(constants[m[1]]))
			if !ok {
				t.Errorf("%s is not a constant made of numbers and units of time", m[1])
			}
			actual = append(actual, n)
		}
		if actual == nil || !slices.Equal(documented, actual) {
			t.Errorf("%s: the page has %d, the code %d", strings.TrimSpace(cells[0]), documented, actual)
		}
	}
	if rows == 0 {
		t.Error("the page has no tables")
	}
}

// readConstants returns the expressions of the module's constants, by PACKAGE.NAME.
func readConstants(t *testing.T) map[string]ast.Expr {
	t.Helper()
	all := map[string]ast.Expr{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/testdata/") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, declaration := range file.Decls {
			d, ok := declaration.(*ast.GenDecl)
			if !ok || d.Tok != token.CONST {
				continue
			}
			for _, spec := range d.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok {
					for i, value := range v.Values {
						all[file.Name.Name+"."+v.Names[i].Name] = value
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// evaluate returns the value of an expression such as 4 << 20 or 24 * time.Hour. Any other is unknown.
func evaluate(e ast.Expr) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.SelectorExpr:
		if unit, ok := units[strings.ToLower(e.Sel.Name)]; ok {
			return constant.MakeInt64(unit)
		}
	case *ast.BinaryExpr:
		x, y := evaluate(e.X), evaluate(e.Y)
		if e.Op != token.SHL {
			return constant.BinaryOp(x, e.Op, y)
		}
		if bits, ok := constant.Uint64Val(y); ok {
			return constant.Shift(x, e.Op, uint(bits))
		}
	}
	return constant.MakeUnknown()
}
