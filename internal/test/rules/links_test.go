package rules_test

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	offlineVerifier = module + "/internal/client/verify"
	smallVerifier   = module + "/cmd/reprosign-verify"
)

// goFor runs the go command for an operating system, and returns its output.
func goFor(t *testing.T, system string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	testkit.Check(t, err)
	return string(out)
}

func TestPackagesLinkNothingNeedless(t *testing.T) {
	t.Parallel()
	const (
		natsServer = "github.com/nats-io/nats-server"
		gitsource  = module + "/internal/source/gitsource"
	)
	// A package must not import these or what is below them, even indirectly.
	needless := map[string][]string{
		offlineVerifier:                       {"net/http", "os/exec", "golang.org/x/sys/unix", "github.com/nats-io", "github.com/prometheus"},
		module + "/attest/evidence":           {module + "/attest/repoindex"},
		module + "/internal/bus":              {module + "/internal/keys"},
		module + "/cmd/reprosign":             {natsServer},
		module + "/cmd/reprosign-coordinator": {gitsource},
		module + "/cmd/reprosign-dashboard":   {natsServer, gitsource},
		module + "/cmd/reprosign-demo":        {natsServer},
		module + "/cmd/reprosign-rebuilder":   {natsServer},
		smallVerifier: {
			module + "/internal/bus", "github.com/nats-io", "github.com/prometheus", "database/sql", "github.com/jackc", "net/http",
			module + "/coordinator", module + "/rebuilder", module + "/signer", module + "/internal/admin", module + "/internal/keys",
		},
	}
	args := slices.AppendSeq([]string{"list", "-f", `{{.ImportPath}} {{join .Deps " "}}`}, maps.Keys(needless))
	for line := range strings.Lines(goFor(t, "linux", args...)) {
		name, linked, _ := strings.Cut(line, " ")
		for _, parent := range needless[name] {
			if slices.ContainsFunc(strings.Fields(linked), func(path string) bool { return under(path, parent) }) {
				t.Errorf("%s links %s", name, parent)
			}
		}
	}
}

// Compiling for another system takes too long for this tier, so only the imports are checked.
func TestOfflineVerifierNeedsNeitherUnixNorNetwork(t *testing.T) {
	t.Parallel()
	for line := range strings.Lines(goFor(t, "windows", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, offlineVerifier)) {
		name, imports, _ := strings.Cut(line, " ")
		for imported := range strings.FieldsSeq(imports) {
			if imported == "net" || imported == "syscall" && under(name, module) {
				t.Errorf("%s imports %s", name, imported)
			}
		}
	}
}

// Only the long tests compile for Windows. This test finds the usual cause of a failure earlier.
func TestSmallVerifierForWindowsTakesNoUnixLocks(t *testing.T) {
	t.Parallel()
	const locking = module + "/internal/base/durable"
	linked := strings.Fields(goFor(t, "windows", "list", "-deps", smallVerifier))
	if slices.Contains(linked, locking) {
		t.Errorf("%s links %s, which does not compile for Windows", smallVerifier, locking)
	}
}

// The signer holds the HSM's credentials, and the small verifier runs as root.
func TestProgramsLinkOnlyTheirListedModules(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"cmd/reprosign-signer", "cmd/reprosign-verify"} {
		list := program + "/modules.txt"
		listed := []string{module}
		for line := range strings.Lines(string(testkit.Must(os.ReadFile(testkit.Path(list))))) {
			// A module without a reason does not count.
			words := strings.Fields(line)
			if len(words) > 1 && words[0] != "#" {
				listed = append(listed, words[0])
			}
		}
		linked := strings.Fields(goFor(t, "linux", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", module+"/"+program))
		slices.Sort(listed)
		slices.Sort(linked)
		if diff := cmp.Diff(listed, slices.Compact(linked)); diff != "" {
			t.Errorf("%s (-listed with a reason +linked):\n%s", list, diff)
		}
	}
}
