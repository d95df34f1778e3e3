//go:build bench

package repositories_test

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

var measuredRounds = flag.Int("checks.rounds", 5, "updates and installations of each case with the check, and as many without")

// measurement compares two machines that install the same packages. Only one has the check.
//
// Each package has a release of its own, one small file and no script. Real packages take longer
// to install, so the share of the hook is smaller for them.
type measurement struct {
	*history

	manager  packageManager
	entries  []entry
	names    []string // of the entries
	upgrades int      // how often the first entry has got a new version

	// hidesCPU says that the sandbox of the machine does not report the CPU time of its processes.
	hidesCPU bool

	// These are scripts.
	install string // is followed by the names
	remove  string // is followed by the names
	forget  string // deletes the downloaded indexes, packages and evidence
	wrap    string // puts usageProgram before the hooks
	unwrap  string // undoes wrap
}

// fillers are the entries with which the checked index and the other repository's index begin.
type fillers struct{ name, checked, other string }

// change is what happens between two rounds.
type change struct {
	name string
	// prepare changes the repository and the machines, and returns the names of the packages to install.
	prepare func(checked, plain *checkFixture) []string
}

// timings are the times of one command on one machine. The CPU times include all child processes.
type timings struct{ wall, cpu []time.Duration }

func (m *measurement) packPackages() {
	for i := range 200 {
		f := m.packed(fmt.Sprintf("measured%d", i), 1)
		m.entries = append(m.entries, truthful(f))
		m.names = append(m.names, f.name)
	}
}

// compare sets up both machines, and has a subtest for each change.
func (m *measurement) compare(t *testing.T, f fillers) {
	t.Helper()
	checked := m.newCheckFixture(t, m.manager)
	for _, e := range m.entries {
		checked.decide(e.file, evidencetest.Suite, checked.Rebuilders...)
	}
	checked.filler = f.checked
	checked.list(m.entries...)
	checked.other.filler = f.other
	checked.other.listByHand(truthful(m.libc))
	plain := *checked
	plain.start(m.manager, plain.setup(plain.sources()...))
	for _, c := range []*checkFixture{checked, &plain} {
		m.removeInstalled(c, []string{m.hello.name}) // Debian has another package of that name, which would be an upgrade
		c.run(c.update)
		c.run(m.install + " " + m.names[0])
	}
	for _, ch := range []change{
		{"nothing changed", m.changeNothing},
		{"one changed", m.changeOne},
		{"200 new", m.changeAll},
	} {
		t.Run(ch.name, func(t *testing.T) {
			checked.t = t // both machines have the same thief
			m.logTimes(checked, &plain, ch)
			m.logUsage(checked, ch.prepare(checked, &plain))
		})
	}
}

// changeNothing leaves the repository as it is. The machines install one package that they do not have.
func (m *measurement) changeNothing(checked, plain *checkFixture) []string {
	for _, c := range []*checkFixture{checked, plain} {
		m.removeInstalled(c, m.names[1:2])
	}
	return m.names[1:2]
}

// changeOne publishes the next version of a package that the machines have.
func (m *measurement) changeOne(checked, _ *checkFixture) []string {
	m.upgrades++
	f := m.packed(m.names[0], 1+m.upgrades)
	checked.decide(f, evidencetest.Suite, checked.Rebuilders...)
	m.entries[0] = truthful(f)
	checked.list(m.entries...)
	return m.names[:1]
}

// changeAll publishes a new index for machines that have none of the packages, and nothing downloaded.
func (m *measurement) changeAll(checked, plain *checkFixture) []string {
	m.changeOne(checked, plain)
	for _, c := range []*checkFixture{checked, plain} {
		m.removeInstalled(c, m.names)
		c.run(m.forget)
	}
	return m.names
}

// removeInstalled removes the packages in names that are installed on c's machine. pacman
// would reject the other names.
func (m *measurement) removeInstalled(c *checkFixture, names []string) {
	unpacked := c.unpacked()
	installed := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return unpacked[name] == "" })
	if len(installed) > 0 {
		c.run(m.remove + " " + words.Shell(installed...))
	}
}

// logTimes logs the median times of update and install with and without the check. The
// machines take turns, so that other load on the host affects both alike.
func (m *measurement) logTimes(checked, plain *checkFixture, ch change) {
	var with, without struct{ update, install timings }
	for range *measuredRounds {
		names := ch.prepare(checked, plain)
		install := m.install + " " + words.Shell(names...)
		without.update.measure(plain, plain.update)
		with.update.measure(checked, checked.update)
		without.install.measure(plain, install)
		printed := with.install.measure(checked, install)
		harness.Expect(checked.t, printed, words.Count(len(names), "package")+" from "+checkName)
	}
	checked.t.Logf("update:  %s", m.compareTimings(with.update, without.update))
	checked.t.Logf("install: %s", m.compareTimings(with.install, without.install))
}

// measure runs a script that must succeed, adds its times, and returns what it printed.
func (ts *timings) measure(c *checkFixture, script string) string {
	syscall.Sync() // so that the script does not wait for the writes of earlier steps
	cmd := c.shell(script)
	start := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	ts.wall = append(ts.wall, time.Since(start))
	ts.cpu = append(ts.cpu, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	return string(out)
}

func (m *measurement) compareTimings(with, without timings) string {
	wall := "wall " + compareMedians(with.wall, without.wall)
	if m.hidesCPU {
		return wall
	}
	return wall + "; CPU " + compareMedians(with.cpu, without.cpu)
}

func compareMedians(with, without []time.Duration) string {
	checked := median(with).Seconds()
	plain := median(without).Seconds()
	return fmt.Sprintf("%.2f s without / %.2f s with the check, ratio %.2f", plain, checked, checked/plain)
}

func median(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

// usageProgram is the file in a machine's root directory that contains printUsage.
const usageProgram = "usage.py"

// printUsage is a Python program that runs its arguments as a command. It prints the CPU
// time, and the peak memory of the largest process.
const printUsage = `import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
u = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{u.ru_utime + u.ru_stime:.2f} s of CPU, peak memory {u.ru_maxrss / 1024:.0f} MiB")`

var usageLine = regexp.MustCompile(`[0-9.]+ s of CPU.*`)

// logUsage logs the CPU time and peak memory of the hooks. It runs in a separate round,
// because starting Python would distort the timings.
func (m *measurement) logUsage(c *checkFixture, names []string) {
	root := harness.Workspace{Dir: c.root}
	root.Write(c.t, usageProgram, printUsage)
	c.run(m.wrap)
	defer c.run(m.unwrap)
	if usage := usageLine.FindString(c.run(c.update)); usage != "" {
		c.t.Logf("the hook of the update:  %s", usage)
	}
	printed := c.run(m.install + " " + words.Shell(names...))
	harness.Expect(c.t, printed, "peak memory")
	c.t.Logf("the hook of the install: %s", usageLine.FindString(printed))
}
