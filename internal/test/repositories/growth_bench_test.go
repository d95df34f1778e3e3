//go:build bench

package repositories_test

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// Two vendors list five versions of one product on a branch. One has had 10 releases, and the
// other 100, all on the same day, so that no list or evidence has expired. The target is that a
// command needs at most 1.25 times as much CPU time for the second vendor.
func TestBenchCommandsAfterManyReleases(t *testing.T) {
	for _, perJob := range []int{5, 1} {
		t.Run(fmt.Sprint(perJob, " releases in each job"), func(t *testing.T) { benchGrowth(t, perJob) })
	}
}

func benchGrowth(t *testing.T, perJob int) {
	const rounds = 9
	young, old := newBranchVendor(t), newBranchVendor(t)
	next := map[branchVendor]int{young: 10, old: 100}
	for v, releases := range next {
		for first := 0; first < releases; first += perJob {
			line := `reprosign publish --remote "$REMOTE" --prune 7d`
			for i := range perJob {
				version := fmt.Sprint("1.", first+i)
				v.release(version)
				line += " " + version + "/*"
			}
			v.cpuTime(failure.OK, line)
		}
		// The times include Git's work on the host, and a real host packs its objects.
		v.shell(failure.OK, "git -C host.git gc --quiet")
	}

	for _, command := range []struct {
		name   string
		status int
		line   func(v branchVendor) string
	}{
		{"trust export", failure.OK, func(branchVendor) string {
			return `reprosign trust export --dir trust --url https://packages.example.org ` +
				`--certificate certificate.asc --certificate packages.asc --remote "$REMOTE"`
		}},
		// The command shows its plan, and ends because no admin signs.
		{"rollback", failure.Denied, func(branchVendor) string { return `reprosign rollback hello --remote "$REMOTE"` }},
		{"publish", failure.OK, func(v branchVendor) string {
			version := fmt.Sprint("1.", next[v])
			next[v]++
			v.release(version)
			return job(version)
		}},
	} {
		times := map[branchVendor][]time.Duration{}
		for range rounds {
			for v := range next {
				times[v] = append(times[v], v.cpuTime(command.status, command.line(v)))
			}
		}
		few, many := median(times[young]), median(times[old])
		t.Logf("%s: %v after 10 releases, %v after 100, which is %.2f times as much", command.name, few, many, many.Seconds()/few.Seconds())
	}
}

// cpuTime runs a command, and returns the processor time of all its processes.
func (v branchVendor) cpuTime(status int, line string) time.Duration {
	v.t.Helper()
	cmd := exec.CommandContext(v.t.Context(), "sh", "-c", line)
	cmd.Dir = v.Workspace.Dir
	cmd.Env = v.Environ
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		v.t.Fatalf("%s: %v, want exit status %d:\n%s", line, err, status, out)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}
