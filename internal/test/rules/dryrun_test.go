package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// changesPolicy matches the ways to sign or submit a policy.
var changesPolicy = regexp.MustCompile(`policyedit\.Proposal\{|\.LoadKeys\(|\.SubmitPolicy\(|logkey\.Switch\(|backup\.Restore`)

// ownName matches the use of a method of the type app, or the call of a function of the same package.
var ownName = regexp.MustCompile(`\ba\.(\w+)|[^.\w](\w+)\(`)

// functionsOf returns the source text of a package's functions and of the methods of its type app.
func functionsOf(dir string) map[string]string {
	functions := map[string]string{}
	for _, file := range testkit.Must(filepath.Glob(testkit.Path(dir, "*.go"))) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text := string(testkit.Must(os.ReadFile(file)))
		parsed := testkit.Must(parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution))
		for _, d := range parsed.Decls {
			source := text[d.Pos()-parsed.FileStart : d.End()-parsed.FileStart]
			if f, ok := d.(*ast.FuncDecl); ok && (f.Recv == nil || strings.HasPrefix(source, "func (a *app)")) {
				functions[f.Name.Name] += source
			}
		}
	}
	return functions
}

func definesCommand(source string) bool { return strings.Contains(source, "cobra.Command{") }

// reachedFrom returns the source text of a command and of all that it uses, without its subcommands.
func reachedFrom(command string, functions map[string]string) string {
	var all strings.Builder
	names := []string{command}
	for i := 0; i < len(names); i++ {
		all.WriteString(functions[names[i]])
		for _, m := range ownName.FindAllStringSubmatch(functions[names[i]], -1) {
			if name := m[1] + m[2]; !slices.Contains(names, name) && !definesCommand(functions[name]) {
				names = append(names, name)
			}
		}
	}
	return all.String()
}

func TestEveryCommandThatChangesThePolicyHasADryRun(t *testing.T) {
	t.Parallel()
	functions := functionsOf("cmd/reprosign")
	var found []string
	for name, source := range functions {
		if !definesCommand(source) {
			continue
		}
		reached := reachedFrom(name, functions)
		if way := changesPolicy.FindString(reached); way != "" {
			found = append(found, name)
			if !strings.Contains(reached, `"dry-run"`) {
				t.Errorf("%s reaches %q and has no --dry-run: use proposalFlags or dryRunFlag", name, way)
			}
		}
	}
	for _, name := range []string{"suiteAddCommand", "policySignCommand", "submitCommand", "logSwitchCommand", "restoreCommand"} {
		if !slices.Contains(found, name) {
			t.Errorf("the search misses %s; it finds %v", name, found)
		}
	}
}
