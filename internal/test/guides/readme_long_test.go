//go:build long

package guides_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// quickStart is the README's first block. make test-portable runs its targets.
const quickStart = `git clone https://github.com/reprosign/reprosign && cd reprosign
make demo
make test
`

var (
	fenced = regexp.MustCompile("(?ms)^```([\\w ]*)\n(.*?)^```$")
	// varying matches what depends on the installation, the machine and the archive: ids,
	// architectures and versions.
	varying = regexp.MustCompile(`\b[0-9a-f]{12,64}\b|\b(amd64|arm64)\b|\d+\.\d[\d.+~a-z-]*`)
)

// fencedBlocks returns the matches of [fenced] in a file of the source tree.
func fencedBlocks(t *testing.T, name string) [][]string {
	t.Helper()
	text, err := os.ReadFile(testkit.Path(name))
	testkit.Check(t, err)
	return fenced.FindAllStringSubmatch(string(text), -1)
}

// The quick start's test runs these commands, together with the steps between them.
func TestLongCommandsOfTheREADMEComeFromTheQuickStart(t *testing.T) {
	blocks := fencedBlocks(t, "README.md")
	if len(blocks) == 0 || blocks[0][2] != quickStart {
		t.Fatalf("the README's first block is not:\n%s", quickStart)
	}
	tested := fencedBlocks(t, "docs/start/quick-start.md")
	for _, b := range blocks[1:] {
		if strings.Contains(b[2], "┌") { // the diagram
			continue
		}
		containsBlock := func(other []string) bool {
			return strings.HasPrefix(other[1], "sh ") && strings.Contains(other[2], "\n"+b[2])
		}
		if !slices.ContainsFunc(tested, containsBlock) {
			t.Errorf("no test runs this block:\n%s", b[0])
		}
	}
}

// trialStep is a command with the lines of its output that are shown.
type trialStep struct {
	command string
	shown   []string
}

// trialSteps returns the commands that set up a trial and rebuild a package of Debian.
func trialSteps(t *testing.T) []trialStep {
	t.Helper()
	var setup []trialStep
	for line := range strings.Lines(harness.Block(t, "start/one-machine.md#create-the-installation", "one")) {
		setup = append(setup, trialStep{command: strings.TrimSpace(line)})
	}
	setup = append(setup, trialStep{command: "export REPROSIGN_CONFIG=$PWD/reprosign/config.toml"})
	var steps []trialStep
	for _, b := range fencedBlocks(t, "docs/start/one-machine.md") {
		if b[1] != "console" {
			continue
		}
		for _, step := range strings.Split("\n"+b[2], "\n$ ")[1:] {
			lines := strings.Split(strings.TrimSpace(step), "\n")
			steps = append(steps, trialStep{lines[0], lines[1:]})
		}
	}
	if len(steps) == 0 {
		t.Fatal("one-machine.md has no console block")
	}
	return slices.Concat(setup, steps)
}

// debianMachine returns a machine that says it runs a release of Debian.
// Debian's mirror is reached over HTTP. Its services for snapshots and .buildinfo files are
// unavailable: HTTPS ends at a proxy on loopback.
func debianMachine(t *testing.T, codename string) *harness.Machine {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "tests do not contact this service", http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	one := harness.NewConnectedGuide(t, "one").Machines["one"]
	one.Run(t, `printf 'ID=debian\nVERSION_CODENAME=`+codename+`\n' >/srv/os-release
mkdir -m 1777 /srv/tmp`)
	one.Mounts = "mount --bind /srv/os-release /etc/os-release\nmount --bind /srv/tmp /var/tmp"
	one.Env = []string{"HTTPS_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=", "XDG_CACHE_HOME=/home/.cache"}
	return one
}

// followTrial runs the example's commands in their order, and compares their output.
func followTrial(t *testing.T, m *harness.Machine) {
	t.Helper()
	unlock := sync.OnceFunc(harness.LockPorts(t))
	defer unlock()
	for _, step := range trialSteps(t) {
		var printed string
		switch variable, exports := strings.CutPrefix(step.command, "export "); {
		case exports: // each command has a shell of its own
			m.Env = append(m.Env, m.Run(t, "printf %s "+variable))
		case strings.Contains(step.command, "reprosign init "):
			printed = m.Run(t, step.command+" --snapshots debian") // the default, which Run would turn off
			if lines := strings.Count(printed, "\n"); lines > 20 {
				t.Errorf("init printed %d lines:\n%s", lines, printed)
			}
		case strings.Contains(step.command, "reprosign run "):
			m.Start(t, step.command)
			m.Ready(t)
			unlock()
		default:
			printed = m.Run(t, step.command)
		}
		rest := strings.Split(varying.ReplaceAllString(printed, "…"), "\n")
		for _, line := range step.shown {
			i := slices.Index(rest, varying.ReplaceAllString(line, "…"))
			if i < 0 {
				t.Fatalf("%s did not print %q in its place:\n%s", step.command, line, printed)
			}
			rest = rest[i+1:]
		}
	}
}

func TestLongATrialRebuildsAPackageOfDebianAsThePageShows(t *testing.T) {
	t.Run("Debian 13", func(t *testing.T) { followTrial(t, debianMachine(t, "trixie")) })
	t.Run("Debian 12", func(t *testing.T) {
		one := debianMachine(t, "bookworm")
		followTrial(t, one)

		// The screenshot shows this release.
		printed := one.Run(t, "! reprosign submit pkg:deb/debian/hello --suite stable --wait")
		harness.Expect(t, printed, "likely cause: A date differs, in usr/bin/hello", "/releases/")
		if strings.Contains(printed, "published files; retrying") {
			t.Errorf("a further try followed, although the cause is a date:\n%s", printed)
		}
	})
}
