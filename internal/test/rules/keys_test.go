package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// keyUsers lists every function that can sign with a key of a device, and why it may.
var keyUsers = map[string]string{
	"signer.signWithKey": "makes all signatures of a running signer",

	"signer/key.signer.Sign":       "is the adapter that key.Signer returns",
	"signer/key.sha256Signer.Sign": "is the adapter that key.SHA256Signer returns",

	// An operator starts these ceremonies by hand. Each one records its signatures for the monitors.
	"signer/nethsm/hsmadmin.ImportX509":              "tests an imported key for Secure Boot",
	"signer/nethsm/hsmadmin.SignX509":                "signs the certificate of a new key for Secure Boot",
	"cmd/internal/signerd.Machine.openKey":           "serves reprosign-signer key with an OpenPGP key",
	"cmd/internal/signerd.Machine.openSecureBootKey": "serves reprosign-signer key with a key for Secure Boot",
	"cmd/reprosign.attachedDevice.signer":            "certifies a key in a token during the setup",
	"signer/nethsm.Held.Import":                      "tests an imported OpenPGP key",
	"signer/nethsm.Held.Signer":                      "certifies a key in a NetHSM during the setup",

	"cmd/reprosign-demo.demo.signBypassingSigner": "plays a thief, with the demo's own soft HSM",

	// These call another method that is named Sign. The test sees only names, and cannot tell.
	"cmd/internal/signerd.waitingSigner.Sign":    "passes a request on to the signer",
	"cmd/reprosign-demo.demo.sendForgedDecision": "sends a request to the signer",
}

// pathToKey gives the only callers of each function between the signer's guards and the key.
var pathToKey = map[string][]string{
	"signWithKey":  {"signer.Signer.signAndCount"},
	"signAndCount": {"signer.Signer.signAll"},
	"signAll":      {"signer.Signer.execute"},
}

func TestOnlyListedFunctionsUseADeviceKey(t *testing.T) {
	t.Parallel()
	declarations := declarationsNearKeys(t)
	users := namesOfThoseThatContain(declarations, usesDeviceKey)
	for _, name := range users {
		if keyUsers[name] == "" {
			t.Errorf("%s uses a key of a device; write an order for Signer.execute instead, or add a ceremony to keyUsers", name)
		}
	}
	for name := range keyUsers {
		if !slices.Contains(users, name) {
			t.Errorf("%s uses no key any more; remove it from keyUsers", name)
		}
	}

	maps.DeleteFunc(declarations, func(name string, _ []ast.Node) bool { return !strings.HasPrefix(name, "signer.") })
	for function, want := range pathToKey {
		got := namesOfThoseThatContain(declarations, func(n ast.Node) bool {
			identifier, ok := n.(*ast.Ident)
			return ok && identifier.Name == function
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s is used by %v, want only %v: any other caller goes around the guards", function, got, want)
		}
	}
}

// usesDeviceKey recognizes the two adapters of package key, and the methods with which a key signs.
func usesDeviceKey(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return types.ExprString(n) == "key.Signer" || n.Sel.Name == "SHA256Signer" || n.Sel.Name == "SignSHA256"
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || method.Sel.Name != "Sign" || len(n.Args) != 2 {
			return false
		}
		first := strings.ToLower(types.ExprString(n.Args[0]))
		return strings.Contains(first, "ctx") || strings.Contains(first, "context")
	}
	return false
}

// declarationsNearKeys returns the function bodies of all packages that depend on package key, by names
// such as signer.Signer.execute. A package's other declarations have the name PACKAGE.var.
func declarationsNearKeys(t *testing.T) map[string][]ast.Node {
	t.Helper()
	const format = `{{.ImportPath}} {{join .GoFiles ","}}, {{.ImportPath}} {{join .Deps " "}}`
	declarations := map[string][]ast.Node{}
	for line := range strings.Lines(goFor(t, "linux", "list", "-f", format, module+"/...")) {
		fields := strings.Fields(line)
		dir := strings.TrimPrefix(fields[0], module+"/")
		if servesTests(dir) || !slices.Contains(fields[2:], module+"/signer/key") {
			continue
		}
		for name := range strings.FieldsFuncSeq(fields[1], func(r rune) bool { return r == ',' }) {
			file := testkit.Must(parser.ParseFile(token.NewFileSet(), filepath.Join(testkit.Path(dir), name), nil, parser.SkipObjectResolution))
			for _, d := range file.Decls {
				name, body := nameAndBody(d)
				declarations[dir+"."+name] = append(declarations[dir+"."+name], body)
			}
		}
	}
	return declarations
}

func nameAndBody(d ast.Decl) (string, ast.Node) {
	f, ok := d.(*ast.FuncDecl)
	if !ok || f.Body == nil {
		return "var", d
	}
	if f.Recv == nil {
		return f.Name.Name, f.Body
	}
	receiver := strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
	return receiver + "." + f.Name.Name, f.Body
}

// namesOfThoseThatContain returns the sorted names of the declarations in which a node matches.
func namesOfThoseThatContain(declarations map[string][]ast.Node, matches func(ast.Node) bool) []string {
	found := map[string]bool{}
	for name, bodies := range declarations {
		for _, body := range bodies {
			for n := range ast.Preorder(body) {
				if matches(n) {
					found[name] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
