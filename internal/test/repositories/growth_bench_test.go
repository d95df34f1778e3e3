//go:build bench

package repositories_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// Two vendors list five versions of one product on a branch. One has published 10 releases, and
// the other 100, each by itself and all on the same day. The target is that a command needs at
// most 1.25 times as much CPU time for the second vendor.
func TestBenchCommandsAfterManyReleases(t *testing.T) {
	const rounds = 5
	young, old := newBranchVendor(t), newBranchVendor(t)
	next := map[branchVendor]int{young: 10, old: 100}
	for v, releases := range next {
		for i := range releases {
			version := fmt.Sprint("1.", i)
			v.release(version)
			v.cpuTime(failure.OK, job(version)+" --keep 5")
		}
	}
	if os.Getenv("HOLD") != "" {
		for v, n := range next {
			for i := range 40 {
				v.release(fmt.Sprint("2.", i))
			}
			s := "cd " + v.Workspace.Dir + "\n"
			for _, e := range v.Environ {
				if strings.HasPrefix(e, "RE") {
					s += "export '" + e + "'\n"
				}
			}
			os.WriteFile(fmt.Sprint("/var/tmp/s/hold", n), []byte(s), 0o600)
		}
		time.Sleep(time.Hour)
	}

	for _, command := range []struct {
		name   string
		status int
		line   func(v branchVendor) string
	}{
		{"trust export", failure.OK, func(branchVendor) string {
			return `reprosign trust export --dir trust --url https://packages.example.org --remote "$REMOTE"`
		}},
		// The command shows its plan, and ends because no admin signs.
		{"rollback", failure.Usage, func(branchVendor) string { return `reprosign rollback hello --remote "$REMOTE"` }},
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
