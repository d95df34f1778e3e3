// Package rules_test checks the rules that apply to the whole module.
package rules_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

const module = "github.com/reprosign/reprosign"

// maxMainLines bounds a main.go: it hands over to what can be tested.
const maxMainLines = 60

// A layer is a set of directories. Each stands for the packages below it too.
type layer struct {
	dirs   []string
	apart  bool     // the directories must not import one another
	except []string // earlier layers' directories that they must not import either
}

// pure are the packages that verdicts rest on. They use no files, network or clock.
var pure = []string{
	"attest",
	"internal/format/artifactname", "internal/format/decompress", "internal/format/pgpissuer", "internal/format/pkgname",
	"internal/format/savedtext", "internal/format/yamlguard",
	"internal/repo/history", "internal/repo/indexfile", "internal/repo/indexformat", "internal/repo/indexrecord",
	"internal/repo/lint", "internal/repo/retention", "internal/repo/rpmindex",
}

// layers are the import rules: a package imports only its own layer and earlier ones. It belongs to
// the layer that names the closest directory. docs/develop/layout.md has an overview.
var layers = []layer{
	{dirs: pure},
	{dirs: []string{"deploy"}}, // embeds the files that operators copy
	{dirs: []string{"internal/base"}},
	{dirs: []string{"internal/format", "internal/repo/evidencelayout", "internal/repo/repodir"}},
	{dirs: []string{"internal/keys"}},
	{dirs: []string{"internal/bus", "internal/service", "internal/repo/indexhealth"}},
	{dirs: []string{"internal/source"}},
	// These say what records mean, for all parties.
	{dirs: []string{
		"internal/admin/policydiff", "internal/repo/served", "internal/repo/verdict",
		"internal/release/backlog", "internal/release/blocked", "internal/release/pkgstatus", "internal/release/reason", "internal/release/search",
	}},
	// Outsiders run these, with nothing but the log's public files.
	{dirs: []string{"monitor", "witness"}, apart: true, except: []string{"internal/base/config", "internal/bus", "internal/service/observe", "internal/service/daemon"}},
	{dirs: []string{"internal/client"}},
	{dirs: []string{"internal/publisher", "internal/release", "internal/repo"}},
	{dirs: []string{"internal/admin", "internal/repo/rollback"}},
	{dirs: []string{"migrations"}, except: []string{"internal"}},
	// The parties do not trust one another, so the code of one never decides for another.
	{dirs: []string{"coordinator", "rebuilder", "signer"}, apart: true},
	// These implement the parties' interfaces. Only cmd connects them.
	{dirs: []string{"coordinator/anchor", "coordinator/dashboard", "coordinator/sequencer", "coordinator/store", "coordinator/webhook"}, apart: true},
	{dirs: []string{"signer/gpgagent", "signer/keyprogram", "signer/nethsm", "signer/pkcs11", "signer/softkey"}, apart: true},
	{dirs: []string{"cmd", "deploy/package", "docs", "tools"}},
}

// owners lists the only packages, apart from tests, that may import a library.
var owners = map[string][]string{
	"C":                                    {"cmd/reprosign-pkcs11"}, // all other programs are statically linked
	"compress/bzip2":                       {"internal/format/decompress"},
	"database/sql":                         {"coordinator/store", "migrations"},
	"filippo.io/age":                       {"internal/keys/sealed", "internal/admin/backup"},
	"filippo.io/mldsa":                     {"attest"},
	"github.com/ProtonMail/go-crypto":      {"attest/openpgp", "internal/release/keyring", "internal/format/pgpissuer"},
	"github.com/anchore/go-lzo":            {"attest/repoindex/internal/compression"},
	"github.com/cloudflare/circl":          {"internal/keys/sealed"},
	"github.com/hiddeco/sshsig":            {"internal/source/gitsource"},
	"github.com/jackc/pgx/v5":              {"coordinator/store", "internal/admin/pgexternal"},
	"github.com/miekg/pkcs11":              {"cmd/reprosign-pkcs11"},
	"github.com/moby/go-archive":           {"internal/source/image"}, // it has no limits and keeps privileges
	"github.com/nats-io/nats-server/v2":    {"internal/admin/natsserver"},
	"github.com/nats-io/nats.go":           {"internal/bus"},
	"github.com/package-url/packageurl-go": {"internal/format/purl"},
	"github.com/pierrec/lz4":               {"attest/repoindex/internal/compression"},
	"github.com/pjbgf/sha1cd":              {"internal/source/gitsource", "internal/source/lockfile"},
	"github.com/pressly/goose/v3":          {"coordinator/store", "migrations"},
	"github.com/spf13/cobra":               {"cmd", "internal/service/about", "internal/service/daemon"},
	"github.com/spf13/pflag":               {"cmd", "internal/base/config", "internal/service/about", "internal/service/daemon"},
	"github.com/ulikunitz/xz":              {"internal/format/decompress"}, // it does not limit its memory
	"golang.org/x/crypto/ssh/agent":        {"internal/base/sshagent"},
	"golang.org/x/net":                     {"internal/admin/policyedit"},
	"golang.org/x/text":                    {"internal/format/savedtext"},
	"oras.land/oras-go/v2":                 {"internal/source/image"},
	"os/exec":                              {"cmd/reprosign-demo", "internal/base/process", "internal/admin/postgres", "rebuilder/sandbox"},
	module + "/signer/nethsm/nethsmtest":   {"cmd/reprosign-softhsm"},
}

// vagueNames are names of packages that say nothing about what is in them.
var vagueNames = []string{"common", "helpers", "models", "types", "util", "utils"}

// listedPackage is what `go list -json` says of a package.
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
	Deps       []string
}

// under reports whether a path is a package or stands below it.
func under(path, parent string) bool {
	return path == parent || strings.HasPrefix(path, parent+"/")
}

// servesTests reports whether no program links a package. The soft HSM is a program.
func servesTests(path string) bool {
	return under(path, "internal/test") || strings.HasSuffix(path, "test") && path != "attest" && path != "signer/nethsm/nethsmtest"
}

// parentIn returns the one of dirs that contains a package, or "".
func parentIn(dirs []string, path string) string {
	for _, dir := range dirs {
		if under(path, dir) {
			return dir
		}
	}
	return ""
}

// layerOf returns a package's index in layers, or -1.
func layerOf(path string) int {
	index, closest := -1, ""
	for i, l := range layers {
		if dir := parentIn(l.dirs, path); len(dir) > len(closest) {
			index, closest = i, dir
		}
	}
	return index
}

// checkImport returns the rule that an import breaks. The importer is relative to the module.
func checkImport(importer, imported string) error {
	if servesTests(importer) {
		return nil // no program links it
	}
	own := layerOf(importer)
	if own < 0 {
		return errors.New("it is in no layer: move it into a group")
	}
	for library, allowed := range owners {
		if under(imported, library) && parentIn(allowed, importer) == "" {
			return fmt.Errorf("only %s may", strings.Join(allowed, ", "))
		}
	}
	imported, ours := strings.CutPrefix(imported, module+"/")
	switch {
	case !ours:
		return nil
	case servesTests(imported):
		return errors.New("only tests may")
	case layerOf(imported) > own:
		return errors.New("that is a later layer")
	case parentIn(layers[own].except, imported) != "":
		return errors.New("its layer excepts that")
	}
	for _, l := range layers {
		from := parentIn(l.dirs, importer)
		to := parentIn(l.dirs, imported)
		if l.apart && from != "" && to != "" && from != to {
			return fmt.Errorf("%s and %s must stay apart", from, to)
		}
	}
	return nil
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	// -e: what does not build is for the compiler to report.
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Dir,GoFiles,Imports,Deps", module+"/...")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=1") // or files that use cgo would be left out
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("listing packages: %v", err)
	}
	var packages []listedPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return packages
		}
		testkit.Check(t, err)
		packages = append(packages, p)
	}
}

func TestImportsRunOneWay(t *testing.T) {
	t.Parallel()
	packages := listPackages(t)
	if len(packages) == 0 {
		t.Fatal("no packages listed")
	}
	for _, p := range packages {
		importer := strings.TrimPrefix(p.ImportPath, module+"/")
		for _, imported := range p.Imports {
			if err := checkImport(importer, imported); err != nil {
				t.Errorf("%s imports %s: %v", importer, imported, err)
			}
		}
		for name := range strings.SplitSeq(importer, "/") {
			if slices.Contains(vagueNames, name) {
				t.Errorf("%s: name the package for what it holds", importer)
			}
		}
	}
}

func TestImportRulesFindViolations(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		importer, imported string
		allowed            bool
	}{
		{"attest/evidence", module + "/internal/repo/indexformat", true},
		{"attest/policy", module + "/internal/base/words", false},
		{"internal/base/failure", module + "/internal/bus", false},
		{"internal/bus", module + "/internal/base/failure", true},
		{"attest/coverage", module + "/internal/repo/repodir", false},
		{"internal/repo/history", module + "/internal/base/durable", false},
		{"internal/repo/publish", module + "/internal/repo/rollback", false},
		{"internal/repo/rollback", module + "/internal/admin/statement", true},
		{"monitor", module + "/internal/admin/policydiff", true},
		{"monitor", module + "/internal/admin/setup", false},
		{"internal/ungrouped", module + "/attest", false},
		{"witness", module + "/internal/base/durable", true},
		{"witness", module + "/internal/bus", false},
		{"monitor", module + "/witness", false},
		{"signer", module + "/coordinator", false},
		{"signer/nethsm", module + "/coordinator/store", false},
		{"coordinator", module + "/coordinator/store", false},
		{"coordinator/store", module + "/coordinator", true},
		{"coordinator/dashboard", module + "/coordinator/store", false},
		{"signer/key", module + "/signer/softkey", false},
		{"signer/softkey", module + "/signer/nethsm", false},
		{"cmd/reprosign-signer", module + "/signer/softkey", true},
		{"cmd/reprosign-signer", module + "/signer/nethsm/nethsmtest", false},
		{"monitor", module + "/monitor/monitortest", false},
		{"monitor", module + "/internal/test/testkit", false},
		{"monitor/monitortest", module + "/internal/test/testkit", true},
		{"coordinator/store", "github.com/jackc/pgx/v5/pgxpool", true},
		{"coordinator/sequencer", "github.com/jackc/pgx/v5/pgxpool", false},
	} {
		if err := checkImport(test.importer, test.imported); (err == nil) != test.allowed {
			t.Errorf("%s imports %s: got %v, want allowed = %v", test.importer, test.imported, err, test.allowed)
		}
	}
}

func TestMainFilesAreShort(t *testing.T) {
	t.Parallel()
	mains, err := filepath.Glob(testkit.Path("cmd/*/main.go"))
	testkit.Check(t, err)
	for _, name := range mains {
		text, err := os.ReadFile(name)
		testkit.Check(t, err)
		if lines := strings.Count(string(text), "\n"); lines > maxMainLines {
			t.Errorf("%s has %d lines, at most %d: put commands and wiring beside it", name, lines, maxMainLines)
		}
	}
}
