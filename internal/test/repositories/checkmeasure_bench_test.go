//go:build bench

package repositories_test

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

var measuredRounds = flag.Int("checks.rounds", 5, "installations of 200 packages with the hook, and as many without")

// measurement compares two machines that install the same packages. Only one has the check.
//
// Each package has a release of its own, one small file and no script. Real packages take longer
// to install, so the share of the hook is smaller for them.
type measurement struct {
	*history

	manager packageManager
	entries []entry
	names   string // of the entries, for a command line

	// These are scripts.
	install string // is followed by the names
	remove  string // is followed by the names
	forget  string // deletes the downloaded indexes, packages and evidence
	wrap    string // puts usageProgram before the hooks
}

// fillers are the entries with which the checked index and the other repository's index begin.
type fillers struct{ name, checked, other string }

// timings are the times measured on one machine.
type timings struct{ update, install []time.Duration }

func (m *measurement) packPackages() {
	var names []string
	for i := range 200 {
		f := m.packed(fmt.Sprintf("measured%d", i), 1)
		m.entries = append(m.entries, truthful(f))
		names = append(names, f.name)
	}
	m.names = " " + words.Shell(names...)
}

// compare lets both machines take turns, so that other load on this host affects them alike.
func (m *measurement) compare(t *testing.T, f fillers) {
	t.Helper()
	checked := m.newTrial(t, m.manager)
	for _, e := range m.entries {
		checked.decide(e.file, evidencetest.Suite, checked.Rebuilders...)
	}
	checked.filler = f.checked
	checked.other.filler = f.other
	checked.other.listByHand(truthful(m.libc))
	plain := *checked
	plain.start(m.manager, plain.setup(plain.sources()...))

	var with, without timings
	for range *measuredRounds {
		m.publishAgain(checked)
		m.timeRound(&plain, &without)
		harness.Expect(t, m.timeRound(checked, &with), "200 packages from "+checkName)
	}
	t.Logf("install: %s", compareMedians(with.install, without.install))
	t.Logf("update:  %s", compareMedians(with.update, without.update))
	m.logUsage(checked)
}

// publishAgain serves a new index, which the machine must verify in full.
func (m *measurement) publishAgain(c *trial) {
	m.entries = append(m.entries[1:], m.entries[0]) // a database has no date that would change it
	c.list(m.entries...)
}

// timeRound updates and installs with nothing downloaded, and returns what the installation printed.
func (m *measurement) timeRound(c *trial, into *timings) string {
	c.run(m.forget)
	start := time.Now()
	c.run(c.update)
	into.update = append(into.update, time.Since(start))

	start = time.Now()
	printed := c.run(m.install + m.names)
	into.install = append(into.install, time.Since(start))

	c.run(m.remove + m.names)
	return printed
}

func compareMedians(with, without []time.Duration) string {
	checked := median(with).Seconds()
	plain := median(without).Seconds()
	return fmt.Sprintf("%.2f s with the check, %.2f s without: %+.2f s, ratio %.2f", checked, plain, checked-plain, checked/plain)
}

func median(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

// usageProgram is in the root directory of a machine, and has the text printUsage.
const usageProgram = "usage.py"

// printUsage runs its arguments. It prints the memory of the largest process among them and their children.
const printUsage = `import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
u = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{u.ru_utime + u.ru_stime:.2f} s of CPU, peak memory {u.ru_maxrss / 1024:.0f} MiB")`

var usageLine = regexp.MustCompile(`[0-9.]+ s of CPU.*`)

// logUsage has a round of its own, because starting Python would add to the times.
func (m *measurement) logUsage(c *trial) {
	root := harness.Workspace{Dir: c.root}
	root.Write(c.t, usageProgram, printUsage)
	c.run(m.wrap)
	m.publishAgain(c)
	c.run(m.forget)
	if usage := usageLine.FindString(c.run(c.update)); usage != "" {
		c.t.Logf("the hook of the update:  %s", usage)
	}
	printed := c.run(m.install + m.names)
	harness.Expect(c.t, printed, "peak memory")
	c.t.Logf("the hook of the install: %s", usageLine.FindString(printed))
}
