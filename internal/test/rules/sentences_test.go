package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// sentenceReaders lists the only files that may search the text of an error or a reason, and says why.
var sentenceReaders = map[string]string{
	"internal/release/reason/prose.go": "some sentences are stored or signed without a code",
	"internal/repo/verdict/problem.go": "a verdict on an index has no codes on the bus",

	"cmd/internal/console/usage.go":  "the errors of cobra have no types",
	"cmd/reprosign-pkcs11/module.go": "the PKCS#11 library has the name of a code only in its error's text",
	"coordinator/store/db_open.go":   "the driver has no types for the faults of a connection string",
	"internal/bus/denial.go":         "NATS names a refused subject only in a text",
	"rebuilder/sandbox/probe.go":     "the error quotes what bubblewrap printed",

	"rebuilder/localbuild/job.go":       "it avoids printing the same advice twice, whatever the words are",
	"internal/source/project/remedy.go": "it looks for the names of packages, whatever the words around them are",
}

var (
	// sentenceMember matches the names of fields and methods that hold a sentence for people.
	sentenceMember = regexp.MustCompile(`^(Error|Reason|Message|Why|Explanation|Detail|Advice|Delay)$`)
	// searchFunction matches the functions of the packages strings and regexp that search a text.
	searchFunction = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index|LastIndex|EqualFold|MatchString|Find\w*String\w*)$`)
	// word matches a text that is more than punctuation.
	word = regexp.MustCompile(`[A-Za-z]{2}`)
)

func TestNoDecisionDependsOnTheWordsOfAnErrorOrAReason(t *testing.T) {
	t.Parallel()
	positions := token.NewFileSet()
	files := parsePrograms(t, positions)
	phrases := phraseConstants(slices.Collect(maps.Values(files)))
	for name, file := range files {
		found := findReadings(file, phrases)
		_, excepted := sentenceReaders[name]
		if excepted && len(found) == 0 {
			t.Errorf("%s reads no sentence any more: remove it from sentenceReaders", name)
		}
		if excepted {
			continue
		}
		for _, at := range found {
			t.Errorf("%v reads a sentence: use a typed error or a code", positions.Position(at))
		}
	}
}

func TestTheRuleOnSentencesFindsEachWayToReadOne(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		`_ = strings.Contains(err.Error(), text)`:                 1,
		`_ = strings.HasPrefix(strings.ToLower(s.Reason), "no")`:  1,
		`text := err.Error(); _ = pattern.MatchString(text)`:      1,
		`_ = s.Delay() == halted`:                                 1,
		`_ = "it has ended" != s.Why`:                             1,
		`switch e.Message { case "it has ended": }`:               1,
		`_ = errors.Is(err, ErrEnded)`:                            0,
		`_ = s.Reason == ""`:                                      0,
		`_ = err.Error() != lastLogged`:                           0,
		`first, _, _ := strings.Cut(err.Error(), "\n")`:           0,
		`_ = strings.HasPrefix(line, "Package: ") && s.Why != ""`: 0,
	} {
		source := `package p; const halted = "the log is halted"; func f() { ` + code + ` }`
		file := testkit.Must(parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution))
		if got := len(findReadings(file, phraseConstants([]*ast.File{file}))); got != want {
			t.Errorf("%s: %d readings, want %d", code, got, want)
		}
	}
}

// parsePrograms returns the Go files that programs link, by their names.
func parsePrograms(t *testing.T, positions *token.FileSet) map[string]*ast.File {
	t.Helper()
	files := map[string]*ast.File{}
	tree := os.DirFS(testkit.Path())
	testkit.Check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (servesTests(name) || entry.Name() == "testdata" || name == ".git" || name == "demo") {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		files[name], err = parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		return err
	}))
	return files
}

// phraseConstants returns the names of the constants at the top of files whose values have several words.
func phraseConstants(files []*ast.File) map[string]bool {
	phrases := map[string]bool{}
	for _, file := range files {
		for _, declaration := range file.Decls {
			group, ok := declaration.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			for _, spec := range group.Specs {
				constant, ok := spec.(*ast.ValueSpec)
				if ok && slices.ContainsFunc(constant.Values, isPhrase) {
					phrases[constant.Names[0].Name] = true
				}
			}
		}
	}
	return phrases
}

// literal returns the value of a string literal.
func literal(e ast.Expr) (value string, ok bool) {
	basic, ok := e.(*ast.BasicLit)
	if !ok {
		return "", false
	}
	value, err := strconv.Unquote(basic.Value)
	return value, err == nil
}

func isPhrase(e ast.Expr) bool {
	value, _ := literal(e)
	return len(strings.Fields(value)) > 1
}

func isPunctuation(e ast.Expr) bool {
	value, ok := literal(e)
	return ok && !word.MatchString(value)
}

// findReadings returns the places where a file searches a sentence, or compares it with fixed words. It
// goes by names and knows no types, so it does not follow a sentence into another function.
func findReadings(file *ast.File, phrases map[string]bool) []token.Pos {
	var found []token.Pos
	for _, declaration := range file.Decls {
		s := sentenceScope{phrases: phrases, variables: map[string]bool{}}
		for node := range ast.Preorder(declaration) {
			s.noteVariable(node)
			if s.reads(node) {
				found = append(found, node.Pos())
			}
		}
	}
	return found
}

// sentenceScope is what findReadings knows inside one function.
type sentenceScope struct {
	phrases   map[string]bool // see phraseConstants
	variables map[string]bool // that were given a sentence
}

func (s sentenceScope) noteVariable(node ast.Node) {
	assignment, ok := node.(*ast.AssignStmt)
	if !ok || len(assignment.Lhs) != len(assignment.Rhs) {
		return
	}
	for i, left := range assignment.Lhs {
		if variable, ok := left.(*ast.Ident); ok && s.isSentence(assignment.Rhs[i]) {
			s.variables[variable.Name] = true
		}
	}
}

func (s sentenceScope) reads(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.CallExpr:
		function, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || !searchFunction.MatchString(function.Sel.Name) || len(n.Args) == 0 {
			return false
		}
		return s.isSentence(n.Args[0]) && !slices.ContainsFunc(n.Args, isPunctuation)
	case *ast.BinaryExpr:
		compares := n.Op == token.EQL || n.Op == token.NEQ
		return compares && (s.isSentence(n.X) && s.isFixed(n.Y) || s.isSentence(n.Y) && s.isFixed(n.X))
	case *ast.SwitchStmt:
		return s.isSentence(n.Tag) && slices.ContainsFunc(n.Body.List, func(statement ast.Stmt) bool {
			clause, ok := statement.(*ast.CaseClause)
			return ok && slices.ContainsFunc(clause.List, s.isFixed)
		})
	}
	return false
}

// isSentence reports whether an expression is a sentence, also after the package strings has changed it.
func (s sentenceScope) isSentence(e ast.Expr) bool {
	switch n := e.(type) {
	case *ast.Ident:
		return s.variables[n.Name]
	case *ast.SelectorExpr:
		return sentenceMember.MatchString(n.Sel.Name)
	case *ast.CallExpr:
		return s.isSentence(n.Fun) || callsStrings(n) && slices.ContainsFunc(n.Args, s.isSentence)
	}
	return false
}

func callsStrings(call *ast.CallExpr) bool {
	function, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	from, ok := function.X.(*ast.Ident)
	return ok && from.Name == "strings"
}

// isFixed reports whether an expression is a literal or a constant with several words.
func (s sentenceScope) isFixed(e ast.Expr) bool {
	switch n := e.(type) {
	case *ast.Ident:
		return s.phrases[n.Name]
	case *ast.SelectorExpr:
		return s.phrases[n.Sel.Name]
	}
	return isPhrase(e)
}
