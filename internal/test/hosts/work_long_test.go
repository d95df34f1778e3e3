//go:build long

package hosts_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// job is a script that ends with a signature. $N counts its runs.
type job struct{ name, script string }

var (
	release = job{"release", `mkdir -p /srv/$N/source
cd /srv/$N
tar -C source --strip-components=1 -xf ~/sample.tar.gz
sed -i "s/(1.0)/(2.$N)/" source/debian/changelog
dpkg-source -b source
reprosign submit *.dsc --suite stable --wait --timeout 150s --out dist`}
	index    = job{"index", `reprosign publish apt /srv/$N/dist/*.deb --timeout 150s`}
	approval = job{"approval", `echo $N >/srv/$N.iso
reprosign approve /srv/$N.iso --suite stable --reason test --trust trust/trust.json --out /srv/$N.json` + adminKeys + `
reprosign sign /srv/$N.json /srv/$N.iso --timeout 150s`}
)

// jobInterval paces the runs of a job, to leave CPU time for the installation.
const jobInterval = 4 * time.Second

// run is one run of a job.
type run struct {
	job          string
	begun, ended time.Time
}

// workload runs a publisher's jobs continuously. Each command must succeed at its first
// attempt.
type workload struct {
	stop func() // stops the jobs and waits for running commands

	mu   sync.Mutex
	runs []run
}

func startWorkload(t *testing.T, publisher *harness.Machine) *workload {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &workload{stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(w.stop)
	for _, jobs := range [][]job{{release, index}, {approval}} {
		running.Go(func() {
			next := time.Tick(jobInterval)
			for n := 1; ctx.Err() == nil; n++ {
				for _, j := range jobs {
					w.do(t, publisher, j, n)
				}
				<-next
			}
		})
	}
	return w
}

func (w *workload) do(t *testing.T, m *harness.Machine, j job, n int) {
	t.Helper()
	begun := time.Now()
	if out, err := m.Command(fmt.Sprintf("N=%d\n%s", n, j.script)).CombinedOutput(); err != nil {
		t.Errorf("%s %d, begun at %s: %v\n%s", j.name, n, begun.Format(time.TimeOnly), err, out)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs = append(w.runs, run{j.name, begun, time.Now()})
}

// of returns the runs of a job that have succeeded.
func (w *workload) of(j job) []run {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.runs), func(r run) bool { return r.job != j.name })
}

// longestWaits waits until each job has a successful run that began after since. It
// returns, by job, the duration of the longest run that ended after since.
func (w *workload) longestWaits(t *testing.T, since time.Time) map[string]time.Duration {
	t.Helper()
	longest := map[string]time.Duration{}
	for _, j := range []job{release, index, approval} {
		testkit.Eventually(t, "a signed "+j.name, func() bool {
			return slices.ContainsFunc(w.of(j), func(r run) bool { return r.begun.After(since) })
		})
		for _, r := range w.of(j) {
			if r.ended.After(since) {
				longest[j.name] = max(longest[j.name], r.ended.Sub(r.begun).Round(100*time.Millisecond))
			}
		}
	}
	return longest
}
