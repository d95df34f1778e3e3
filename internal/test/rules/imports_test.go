// Package rules_test checks the rules that apply to the whole module.
package rules_test

import (
	"encoding/json"
	"errors"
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

// owners say which packages of ours alone may import a package of others.
// An entry stands for the packages below it too.
var owners = map[string][]string{
	"C":                                             {"cmd/reprosign-pkcs11"}, // all other programs are statically linked
	"database/sql":                                  {"coordinator/store", "migrations"},
	"filippo.io/age":                                {"internal/operate/backup", "internal/keys/sealed"},
	"filippo.io/mldsa":                              {"attest"},
	"github.com/ProtonMail/go-crypto":               {"attest/openpgp"},
	"github.com/cloudflare/circl":                   {"internal/keys/sealed"},
	"github.com/hiddeco/sshsig":                     {"internal/source/gitsource"},
	"github.com/jackc/pgx/v5":                       {"coordinator/store"},
	"github.com/miekg/pkcs11":                       {"cmd/reprosign-pkcs11"},
	"github.com/moby/go-archive":                    {"internal/source/image"},
	"github.com/nats-io/nats-server/v2":             {"internal/operate/box"},
	"github.com/nats-io/nats.go":                    {"internal/bus"},
	"github.com/package-url/packageurl-go":          {"internal/format/purl"},
	"github.com/pjbgf/sha1cd":                       {"internal/source/gitsource"},
	"github.com/pressly/goose/v3":                   {"coordinator/store", "migrations"},
	"github.com/spf13/cobra":                        {"cmd", "internal/service/program"},
	"github.com/spf13/pflag":                        {"cmd", "internal/base/config", "internal/service/program"},
	"github.com/ulikunitz/xz":                       {"attest/packaging", "attest/repoindex", "internal/format/lookalike"},
	"golang.org/x/crypto/ssh/agent":                 {"internal/base/sshagent"},
	"oras.land/oras-go/v2":                          {"internal/source/image"},
	"os/exec":                                       {"cmd/reprosign-demo", "internal/operate/box", "internal/base/process", "internal/base/sshagent/sshagenttest", "rebuilder/backend", "rebuilder/sandbox", "signer/pkcs11/pkcs11test"},
	module + "/internal/operate/box/boxtest":        {}, // tests alone
	module + "/monitor/monitortest":                 {},
	module + "/signer/pkcs11/pkcs11test":            {},
	module + "/signer/key/keytest":                  {},
	module + "/signer/nethsm/nethsmtest":            {"cmd/reprosign-demo", "cmd/reprosign-softhsm"},
	module + "/internal/source/archive/archivetest": {}, // tests alone
	module + "/internal/source/archive/pacmantest":  {},
	module + "/internal/keys/sealed/sealedtest":     {},
	module + "/internal/base/sshagent/sshagenttest": {},
	module + "/internal/source/image/imagetest":     {},
	module + "/internal/base/fetch/fetchtest":       {},
}

// pure is the one package below internal that attest may import. It follows the rules of attest.
const pure = "internal/pure/indexformat"

// closed say which of our packages a package must not import, with those below.
// The parties share attest and internal/bus; cmd connects them.
var closed = map[string][]string{
	"attest":      {"cmd", "coordinator", "deploy", "internal", "migrations", "rebuilder", "signer"},
	"coordinator": {"cmd", "rebuilder", "signer"},
	"internal":    {"cmd", "coordinator", "rebuilder", "signer"},
	"migrations":  {"cmd", "coordinator", "internal", "rebuilder", "signer"},
	// Of internal they need nothing but how to write a file and when to try again.
	"monitor":   {"cmd", "coordinator", "internal/operate/box", "internal/bus", "internal/base/config", "internal/service/observe", "internal/service/program", "rebuilder", "signer", "witness"},
	"rebuilder": {"cmd", "coordinator", "signer"},
	"signer":    {"cmd", "coordinator", "rebuilder"},
	"witness":   {"cmd", "coordinator", "internal/operate/box", "internal/bus", "internal/base/config", "internal/service/observe", "internal/service/program", "rebuilder", "signer"},
	// Adapters of the coordinator know the domain, not one another; the domain
	// knows none of them.
	"coordinator/anchor":    {"coordinator/dashboard", "coordinator/webhook", "coordinator/sequencer", "coordinator/store"},
	"coordinator/dashboard": {"coordinator/anchor", "coordinator/webhook", "coordinator/sequencer", "coordinator/store"},
	"coordinator/webhook":   {"coordinator/anchor", "coordinator/dashboard", "coordinator/sequencer", "coordinator/store"},
	"coordinator/sequencer": {"coordinator/anchor", "coordinator/dashboard", "coordinator/webhook", "coordinator/store"},
	"coordinator/store":     {"coordinator/anchor", "coordinator/dashboard", "coordinator/webhook", "coordinator/sequencer"},
	// Devices of the signer know its key interface, not one another.
	"signer/key":      {"signer/gpgagent", "signer/nethsm", "signer/pkcs11", "signer/softkey"},
	"signer/gpgagent": {"signer/nethsm", "signer/pkcs11", "signer/softkey"},
	"signer/nethsm":   {"signer/gpgagent", "signer/pkcs11", "signer/softkey"},
	"signer/pkcs11":   {"signer/gpgagent", "signer/nethsm", "signer/softkey"},
	"signer/softkey":  {"signer/gpgagent", "signer/nethsm", "signer/pkcs11"},
}

// domains are packages that must not import the packages below them
// that are named: adapters depend on the domain, never the other way round.
var domains = map[string][]string{
	"coordinator": {"coordinator/anchor", "coordinator/dashboard", "coordinator/webhook", "coordinator/sequencer", "coordinator/store"},
	"signer":      {"signer/gpgagent", "signer/nethsm", "signer/pkcs11", "signer/softkey"},
}

// nowhere are names of packages that say nothing about what is in them.
var nowhere = []string{"common", "helpers", "models", "types", "util", "utils"}

// listedPackage is what `go list -json` says of a package.
type listedPackage struct {
	ImportPath string
	Imports    []string
}

// under reports whether a path is a package or stands below it.
func under(path, parent string) bool {
	return path == parent || strings.HasPrefix(path, parent+"/")
}

// servesTests reports whether no program links a package. The soft HSM is a program.
func servesTests(path string) bool {
	return strings.HasSuffix(path, "test") && path != "attest" && path != "signer/nethsm/nethsmtest"
}

// violations returns what the import of a path by a package of ours breaks.
func violations(importer, imported string) []string {
	if under(importer, "internal/test") {
		return nil // it connects all parties, and no program imports it
	}
	var broken []string
	if under(imported, module+"/internal/test") && !servesTests(importer) {
		broken = append(broken, "only tests may")
	}
	for foreign, allowed := range owners {
		inside := func(owner string) bool { return under(importer, owner) }
		// A package may import what it holds.
		if under(imported, foreign) && !under(module+"/"+importer, foreign) && !slices.ContainsFunc(allowed, inside) {
			broken = append(broken, "only "+strings.Join(append(allowed, "tests"), ", ")+" may")
		}
	}
	ours, isOurs := strings.CutPrefix(imported, module+"/")
	if !isOurs {
		return broken
	}
	for from, targets := range closed {
		for _, target := range targets {
			if under(importer, from) && under(ours, target) && !under(ours, pure) {
				broken = append(broken, from+" must not know "+target)
			}
		}
	}
	for _, target := range domains[importer] {
		if under(ours, target) {
			broken = append(broken, "the domain must not know its adapters")
		}
	}
	return broken
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	// -e: what does not build is for the compiler to report.
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Imports", module+"/...")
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
		if err != nil {
			t.Fatal(err)
		}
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
			for _, why := range violations(importer, imported) {
				t.Errorf("%s imports %s: %s", importer, imported, why)
			}
		}
		for name := range strings.SplitSeq(importer, "/") {
			if slices.Contains(nowhere, name) {
				t.Errorf("%s: name the package for what it holds", importer)
			}
		}
	}
}

// The rules themselves: each of these imports must be found out, or let pass.
func TestImportRulesFindViolations(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		importer, imported string
		lawful             bool
	}{
		{"signer", module + "/coordinator", false},
		{"witness", module + "/coordinator", false},
		{"witness", module + "/attest/translog", true},
		{"witness", module + "/internal/bus", false},
		{"witness", module + "/internal/base/durable", true},
		{"monitor", module + "/coordinator/dashboard", false},
		{"monitor", module + "/monitor/monitortest", false},
		{"monitor", module + "/attest/evidence", true},
		{"signer/nethsm", module + "/coordinator/store", false},
		{"rebuilder/backend", module + "/signer", false},
		{"coordinator", module + "/rebuilder", false},
		{"coordinator", module + "/coordinator/store", false},
		{"coordinator/dashboard", module + "/coordinator/store", false},
		{"coordinator/store", module + "/coordinator", true},
		{"coordinator/anchor", module + "/coordinator/store", false},
		{"attest/policy", module + "/internal/bus", false},
		{"attest/policy", module + "/attest", true},
		{"attest/evidence", module + "/" + pure, true},
		{"internal/publisher", "github.com/spf13/cobra", false},
		{"internal/bus", module + "/coordinator", false},
		{"coordinator", module + "/internal/bus", true},
		{"coordinator/sequencer", "github.com/jackc/pgx/v5/pgxpool", false},
		{"coordinator/store", "github.com/jackc/pgx/v5/pgxpool", true},
		{"coordinator", "github.com/nats-io/nats.go/jetstream", false},
		{"internal/bus", "github.com/nats-io/nats.go/jetstream", true},
		{"cmd/reprosign-coordinator", "github.com/nats-io/nats-server/v2/server", false},
		{"attest", "github.com/ProtonMail/go-crypto/openpgp", false},
		{"signer", "os/exec", false},
		{"cmd/reprosign", "os/exec", false},
		{"rebuilder/backend/debian", "os/exec", true},
		{"signer/softkey", module + "/signer/nethsm", false},
		{"signer/nethsm/nethsmtest", module + "/signer/key", true},
		{"signer", module + "/signer/key", true},
		{"signer", module + "/signer/softkey", false},
		{"cmd/reprosign-signer", module + "/signer/softkey", true},
		{"cmd/reprosign-signer", module + "/signer/nethsm/nethsmtest", false},
		{"cmd/reprosign-softhsm", module + "/signer/nethsm/nethsmtest", true},
		{"internal/operate/box", module + "/internal/operate/box/boxtest", false},
		{"internal/operate/box", module + "/internal/test/testkit", false},
		{"internal/operate/box/boxtest", module + "/internal/test/testkit", true},
	} {
		if broken := violations(test.importer, test.imported); (len(broken) == 0) != test.lawful {
			t.Errorf("%s imports %s: got %q, want lawful %v", test.importer, test.imported, broken, test.lawful)
		}
	}
}

func TestMainFilesAreShort(t *testing.T) {
	t.Parallel()
	mains, err := filepath.Glob(testkit.Path("cmd/*/main.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range mains {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if lines := strings.Count(string(text), "\n"); lines > maxMainLines {
			t.Errorf("%s has %d lines, at most %d: put commands and wiring beside it", name, lines, maxMainLines)
		}
	}
}
