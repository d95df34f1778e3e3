//go:build bench

package repositories_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// printUsage runs its arguments. A direct child of the test would count the test's memory as its own.
const printUsage = `import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
u = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{u.ru_utime + u.ru_stime:.2f} s of CPU, {u.ru_maxrss / 1024:.0f} MiB")`

// TestBenchAptChecks200Packages measures the hook with its children. Each package has a release of its own.
func TestBenchAptChecks200Packages(t *testing.T) {
	h := newHistory(t, policy.IndexApt)
	var entries []entry
	for i := range 200 {
		entries = append(entries, truthful(h.packed(fmt.Sprintf("measured%d", i), 1)))
	}
	debian := harness.Succeed(t, "", nil, "sh", "-ec", `/usr/lib/apt/apt-helper cat-file "$(
		apt-get indextargets --format '$(FILENAME)' 'Label: Debian' 'Identifier: Packages' | xargs ls -S | head -n 1)"`) + "\n"
	t.Logf("Debian's list has %d packages", strings.Count(debian, "\nFilename:"))

	for _, lists := range []struct{ name, checked, other string }{
		{name: "alone"},
		{name: "beside Debian", other: debian},
		{name: "among Debian's packages", checked: debian},
	} {
		t.Run(lists.name, func(t *testing.T) {
			c := h.newTrial(t, hostApt)
			for _, e := range entries {
				c.decide(e.file, evidencetest.Suite, c.Rebuilders...)
			}
			c.filler = lists.checked
			c.list(entries...)
			c.other.filler = lists.other
			c.other.listByHand(truthful(c.libc))
			c.run(c.update)

			input := words.Shell(filepath.Join(c.root, "input"))
			c.run(words.Shell("apt-get", "--yes", "install", "?name(^measured)", "-o", "Debug::pkgDPkgPM=true",
				"-o", "DPkg::Pre-Install-Pkgs::=cat >"+input, "-o", "DPkg::Tools::Options::cat::Version=3"))
			measure := func(form string) {
				for range 3 {
					printed := c.run(words.Shell("python3", "-c", printUsage) + " " + c.verifier("hook", "apt") + " <" + input)
					harness.Expect(t, printed, "200 packages")
					lines := strings.Split(strings.TrimSpace(printed), "\n")
					t.Logf("%s: %s", form, lines[len(lines)-1])
				}
			}
			measure("plain lists")
			c.run("lz4 --rm -m -B4 -BD " + words.Shell(c.root) + "/var/lib/apt/lists/*Packages")
			measure("compressed lists, as in Docker")
		})
	}
}
