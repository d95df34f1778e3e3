package harness

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// NoDebugger leaves out what only a debugger reads, which makes linking faster.
const NoDebugger = "-ldflags=-w"

// Each runs once: Go needs a second to find that the programs are up to date.
var (
	linkPlain  = sync.OnceValues(func() (string, error) { return link("bin/.test", testkit.Path("cmd/..."), "go", "build") })
	linkRacing = sync.OnceValues(func() (string, error) {
		build := strings.Fields("env CGO_ENABLED=1 go build -race " + os.Getenv("TEST_RACE_FLAGS")) // see .ci/test
		return link("bin/.test-race", testkit.Path("cmd/..."), build...)
	})
	linkNATS = sync.OnceValues(func() (string, error) {
		return link("bin/.test-nats", "github.com/nats-io/nats-server/v2", "go", "build")
	})
)

// hasRaceDetector reports whether this test has the race detector.
func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// link builds programs into a directory of the tree, and returns its path with a final slash.
// It is kept between runs, because Go links a program again only if its source has changed.
func link(name, packages string, build ...string) (string, error) {
	dir := testkit.Path(name) + "/"
	return dir, runLocked(append(build, NoDebugger, "-o", dir, packages)...)
}

// runLocked runs a command that uses the directory of [link], which several test processes share.
func runLocked(args ...string) error {
	if out, err := exec.Command("flock", append([]string{testkit.Path("cmd")}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", args, err, out)
	}
	return nil
}

// copyPrograms puts a program, or "." for all, into a directory.
func copyPrograms(t *testing.T, link func() (string, error), what, dir string) {
	t.Helper()
	linked, err := link()
	testkit.Check(t, err)
	// A file that this process writes cannot be run while another test starts a program.
	testkit.Check(t, runLocked("sh", "-euc", `mkdir -p "$1" && cp -R "$0" "$1"`, linked+what, dir))
}

// BuildCommand builds reprosign into a directory, and returns its path.
func BuildCommand(t *testing.T, dir string) string {
	t.Helper()
	copyPrograms(t, linkPlain, "reprosign", dir)
	return filepath.Join(dir, "reprosign")
}

// BuildRacingPrograms is [BuildPrograms], with the race detector if the test has it. A [Unit]
// fails its test if the detector reports a race.
func BuildRacingPrograms(t *testing.T, dir string) {
	t.Helper()
	if hasRaceDetector() {
		copyPrograms(t, linkRacing, ".", dir)
		return
	}
	BuildPrograms(t, dir)
}

// BuildPrograms builds the processes into a directory.
func BuildPrograms(t *testing.T, dir string) {
	t.Helper()
	copyPrograms(t, linkPlain, ".", dir)
}

// BuildNATS builds the makers' nats-server into a directory.
func BuildNATS(t *testing.T, dir string) {
	t.Helper()
	copyPrograms(t, linkNATS, ".", dir)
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

// SourceWithoutGit returns a copy of this source, with changes that are not committed.
func SourceWithoutGit(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	Succeed(t, testkit.Path(), nil, "bash", "-euo", "pipefail", "-c",
		`git ls-files -coz --exclude-standard | tar --null -T - --ignore-failed-read -c | tar -C "$0" -x`, dir)
	return dir
}
