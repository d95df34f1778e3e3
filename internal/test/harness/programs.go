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

// NoDebugger is the build flag that omits debug information, which makes linking faster.
const NoDebugger = "-ldflags=-w"

// Each build runs once per test process, because Go needs a second just to find that the
// programs are up to date.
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

// hasRaceDetector reports whether the test binary was built with -race.
func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// link builds packages with the command in build, and returns the path of the output
// directory with a final slash. name is that directory, relative to the source tree. It is
// kept between runs, because Go links a program again only if its source has changed.
func link(name, packages string, build ...string) (string, error) {
	dir := testkit.Path(name) + "/"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return dir, runLocked(dir, append(build, NoDebugger, "-o", dir, packages)...)
}

// runLocked runs a command while holding the file lock of dir, a directory of [link] that
// several test processes share.
func runLocked(dir string, args ...string) error {
	if out, err := exec.Command("flock", append([]string{dir}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", args, err, out)
	}
	return nil
}

// copyPrograms calls build, and copies a program from the resulting directory into dir.
// what is the program's name, or "." for all programs.
//
// The programs have 200 MB, so within one file system the copies are hard links. A test that
// replaces a program must remove it first.
func copyPrograms(t *testing.T, build func() (string, error), what, dir string) {
	t.Helper()
	linked, err := build()
	testkit.Check(t, err)
	// Copy in a subprocess. If this process wrote the file, a child that another test forks
	// could inherit the descriptor, and executing the file would fail.
	const script = `mkdir -p "$1"; cp -R --remove-destination --link "$0" "$1" || cp -R --remove-destination "$0" "$1"`
	testkit.Check(t, runLocked(linked, "sh", "-euc", script, linked+what, dir))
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

// BuildPrograms builds all programs under cmd into dir.
func BuildPrograms(t *testing.T, dir string) {
	t.Helper()
	copyPrograms(t, linkPlain, ".", dir)
}

// BuildNATS builds the upstream nats-server into dir.
func BuildNATS(t *testing.T, dir string) {
	t.Helper()
	copyPrograms(t, linkNATS, ".", dir)
}

// Succeed runs a command in dir, with environ added to the environment, and returns its
// standard output. It fails the test if the command fails.
func Succeed(t *testing.T, dir string, environ []string, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), environ...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, stderr.Bytes())
	}
	return string(out)
}

// SourceWithoutGit copies the source tree, including uncommitted changes but without .git
// and ignored files, and returns the copy's path.
func SourceWithoutGit(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	Succeed(t, testkit.Path(), nil, "bash", "-euo", "pipefail", "-c",
		`git ls-files -coz --exclude-standard | tar --null -T - --ignore-failed-read -c | tar -C "$0" -x`, dir)
	return dir
}
