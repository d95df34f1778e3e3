//go:build bench

package cycle_test

import (
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// peakMemory returns the most memory that a process has had, in bytes; 0 if it has ended. Its
// rusage would include the peak of its parent.
func peakMemory(pid int) int64 {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	m := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)
	if m == nil {
		return 0
	}
	kibibytes, _ := strconv.ParseInt(string(m[1]), 10, 64)
	return kibibytes << 10
}

// Agent, bus and coordinator run in this process, so none of them uses more memory than its peak.
// The test needs 8 GiB of disk.
func TestBenchTwoGibibytesReachThePublisherInConstantMemory(t *testing.T) {
	const allowed = 256 << 20
	d := newFixture(t, harness.Options{})
	release := d.release(t, "1.0", output{"large", 2 << 30})
	d.serveOutputs(t)
	debug.FreeOSMemory()
	testkit.Check(t, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // forgets the peak
	before, begun := peakMemory(os.Getpid()), time.Now()
	fetch := d.command(t, "fetch", release.String(), "--out", "dist")
	fetch.Stderr = t.Output()
	testkit.Check(t, fetch.Start())
	ended := make(chan error)
	go func() { ended <- fetch.Wait() }()

	var slowest time.Duration
	var command int64
	for others := 0; ; others++ {
		select {
		case err := <-ended:
			testkit.Check(t, err)
			servers := peakMemory(os.Getpid()) - before
			t.Logf("2 GiB in %v; peak memory: the command %d MiB, agent, bus and coordinator together %d MiB more than before; the slowest of %d other releases took %v",
				time.Since(begun).Round(time.Second), command>>20, servers>>20, others, slowest.Round(time.Millisecond))
			if command > allowed || servers > allowed {
				t.Errorf("more than %d MiB", allowed>>20)
			}
			if out, err := d.command(t, "verify", "--dir", "dist").CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
			return
		case <-time.After(2 * time.Second):
			command = max(command, peakMemory(fetch.Process.Pid))
			version, submitted := "2."+strconv.Itoa(others), time.Now()
			d.release(t, version, output{"small-" + version, 1})
			slowest = max(slowest, time.Since(submitted))
		}
	}
}
