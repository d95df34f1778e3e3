package harness

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// linked keeps the programs between runs. Go links one again only if its source has changed,
// and linking all of them takes ten seconds.
var linked = testkit.Path("bin/.test") + "/"

// NoDebugger leaves out what only a debugger reads, which makes linking faster.
const NoDebugger = "-ldflags=-w"

// linkPrograms runs once: Go needs a second to find that the programs are up to date.
var linkPrograms = sync.OnceValue(func() error { return locked("go", "build", NoDebugger, "-o", linked, testkit.Path("cmd/...")) })

// locked runs a command that uses [linked], which several test processes share.
func locked(args ...string) error {
	if out, err := exec.Command("flock", append([]string{testkit.Path("cmd")}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", args, err, out)
	}
	return nil
}

// buildInto puts a program, or "." for all, into a directory.
func buildInto(t *testing.T, dir, what string) {
	t.Helper()
	if err := linkPrograms(); err != nil {
		t.Fatal(err)
	}
	// A file that this process writes cannot be run while another test starts a program.
	if err := locked("sh", "-euc", `mkdir -p "$1" && cp -R "$0" "$1"`, linked+what, dir); err != nil {
		t.Fatal(err)
	}
}

// BuildCommand builds reprosign into a directory, and returns its path.
func BuildCommand(t *testing.T, dir string) string {
	t.Helper()
	buildInto(t, dir, "reprosign")
	return filepath.Join(dir, "reprosign")
}

// BuildPrograms builds the processes into a directory.
func BuildPrograms(t *testing.T, dir string) {
	t.Helper()
	buildInto(t, dir, ".")
}

// Succeed runs a command with further variables and returns what it printed on standard output.
func Succeed(t *testing.T, dir string, environ []string, name string, args ...string) string {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), environ...), &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, said.Bytes())
	}
	return string(out)
}
