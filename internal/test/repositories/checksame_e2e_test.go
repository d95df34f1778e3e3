//go:build e2e

package repositories_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	sameSeed  = flag.Uint64("same.seed", 1, "seed of the machines that are compared with and without the check")
	sameCases = flag.Int("same.cases", 0, "number of machines to compare; 0 leaves it to the test")
	sameCase  = flag.Int("same.case", -1, "the one machine to compare")
)

// twins are two copies of one machine, of which only one has the check. As long as all repositories are
// honest, the check must make no difference.
type twins struct {
	dice

	t              *testing.T
	plain, checked userMachine
	listInstalled  string          // a script that prints what a copy has installed
	transcript     strings.Builder // commands and output so far, for the failure report
}

// compareTwins runs the cases numbered 0 to cases-1, and those in later, as parallel
// subtests. Each case's random choices are derived from the seed and its number. play must
// set up both machines, enable the check, and run commands.
func compareTwins(t *testing.T, cases int, play func(*twins), later ...int) {
	t.Helper()
	repeat := words.Shell("go", "test", "-tags", "e2e,long", "./internal/test/repositories", "-run", t.Name())
	for _, number := range chooseTwins(cases, later) {
		t.Run(strconv.Itoa(number), func(t *testing.T) {
			t.Parallel()
			w := &twins{t: t, dice: dice{rand.New(rand.NewPCG(*sameSeed, uint64(number)))}}
			defer func() {
				if t.Failed() || *sameCase >= 0 {
					t.Logf("\n%s\nTo repeat this case: %s -same.seed %d -same.case %d", &w.transcript, repeat, *sameSeed, number)
				}
			}()
			play(w)
			w.runChecked(w.checked.verifier("status"))
		})
	}
}

// chooseTwins returns the numbers of the cases to run. The flags override the test's choice.
func chooseTwins(cases int, later []int) (numbers []int) {
	if *sameCase >= 0 {
		return []int{*sameCase}
	}
	if *sameCases > 0 {
		cases = *sameCases
		later = nil
	}
	for number := range cases {
		numbers = append(numbers, number)
	}
	return append(numbers, later...)
}

func (w *twins) note(format string, args ...any) { fmt.Fprintf(&w.transcript, format+"\n", args...) }

// runBoth runs a script on both copies. It may fail, but both must end with the same status and the
// same packages. runBoth returns that status.
func (w *twins) runBoth(script string) int {
	w.t.Helper()
	want := w.runLogged("without the check", w.plain, script)
	got := w.runLogged("with the check", w.checked, script)
	if got.status != want.status {
		w.t.Fatalf("%s: exit status %d with the check, and %d without it", script, got.status, want.status)
	}
	// An update succeeds even if its hook fails.
	if got.mentions("error:") && !want.mentions("error:") && want.status == 0 {
		w.t.Fatalf("%s: the check reports an error", script)
	}
	if diff := cmp.Diff(w.installedOn(w.plain), w.installedOn(w.checked)); diff != "" {
		w.t.Fatalf("%s: the installed packages differ (-without the check +with it):\n%s", script, diff)
	}
	return want.status
}

// runChecked runs a script only on the copy with the check. It must succeed.
func (w *twins) runChecked(script string) {
	w.t.Helper()
	if got := w.runLogged("with the check", w.checked, script); got.status != 0 {
		w.t.Fatalf("%s: exit status %d", script, got.status)
	}
}

// runLogged runs script on m and adds it to the transcript, labeled with which. It fails
// the test if the output warns of a stolen key.
func (w *twins) runLogged(which string, m userMachine, script string) scriptResult {
	w.t.Helper()
	got := w.execute(m, script)
	w.note("\n%s $ %s\n%s[exit status %d]", which, script, got.printed, got.status)
	if got.mentions("stolen") {
		w.t.Fatalf("%s: the check raises an alarm about an honest repository", script)
	}
	return got
}

func (w *twins) installedOn(m userMachine) string {
	w.t.Helper()
	got := w.execute(m, w.listInstalled)
	if got.status != 0 {
		w.t.Fatalf("%s: exit status %d:\n%s", w.listInstalled, got.status, got.printed)
	}
	return got.printed
}

// scriptResult is the output and exit status of a script.
type scriptResult struct {
	printed string
	status  int
}

func (r scriptResult) mentions(text string) bool { return strings.Contains(r.printed, text) }

// execute runs a script, and ends the case if the script hangs.
func (w *twins) execute(m userMachine, script string) scriptResult {
	w.t.Helper()
	var out bytes.Buffer
	cmd := m.shell(script)
	cmd.Stdout, cmd.Stderr = &out, &out
	testkit.Check(w.t, cmd.Start())
	// The machine's other processes end with this one.
	deadline := time.AfterFunc(testkit.Patience, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait() // the caller judges the exit status
	if !deadline.Stop() {
		w.t.Fatalf("%s: still running after %v:\n%s", script, testkit.Patience, &out)
	}
	return scriptResult{out.String(), cmd.ProcessState.ExitCode()}
}
