package repoindex_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// comparison generates an index from r and passes it to both this package and a real client
// (apt or pacman). It fails the test if both accept the index but read it differently. It
// returns the client's error output and this package's error.
type comparison func(t *testing.T, r random) (theirs string, ours error)

// comparisons lists the comparisons by name. seeds is the number of seeds in one round,
// chosen so that a round takes about two seconds.
var comparisons = map[string]struct {
	compare comparison
	seeds   int
}{
	"Release files": {compareRelease, 16},
	"lists":         {compareList, 40},
	"databases":     {compareDatabase, 50},
}

// compareWithClients runs every comparison with the seeds of the rounds in the range
// [first, last). If this package rejects an index that the client accepts, the
// specification must list the error. The test also fails if the generated indexes are too
// one-sided for a useful comparison.
func compareWithClients(t *testing.T, first, last int) {
	t.Helper()
	messages := documented(t)
	for name, c := range comparisons {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			both, onlyTheirs, onlyOurs := 0, 0, 0
			for seed := first * c.seeds; seed < last*c.seeds; seed++ {
				switch theirs, ours := c.compare(t, newRandom(seed)); {
				case t.Failed():
					t.Fatalf("with seed %d", seed)
				case ours == nil && theirs == "":
					both++
				case ours == nil: // as for a dependency that cannot be parsed; nothing is installed from it
					onlyOurs++
					t.Logf("seed %d: only the client refuses: %s", seed, theirs)
				case theirs == "":
					onlyTheirs++
					if !slices.ContainsFunc(messages, func(m string) bool { return strings.Contains(ours.Error(), m) }) {
						t.Errorf("seed %d: the client accepts it, and the specification does not list: %v", seed, ours)
					}
				}
			}
			t.Logf("accepted by both %d, only by the client %d, only here %d", both, onlyTheirs, onlyOurs)
			if both < (last-first)*c.seeds/4 || onlyTheirs == 0 || onlyOurs > both/4 {
				t.Error("too few indexes were compared")
			}
		})
	}
}

// runClient runs a program in dir and returns its standard output. complaints holds its
// standard error, followed by its exit error if it failed.
func runClient(t *testing.T, dir, name string, args ...string) (out, complaints string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C", "APT_CONFIG="+dir+"/apt.conf")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	data, err := cmd.Output()
	if cmd.ProcessState == nil {
		t.Fatalf("%v; run make setup", err)
	}
	if err != nil {
		stderr.WriteString(err.Error())
	}
	return string(data), stderr.String()
}

// wantSameLines fails the test unless got and want contain the same lines, in any order. It
// sorts both slices. index appears in the failure message.
func wantSameLines(t *testing.T, index any, got, want []string) {
	t.Helper()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the client reads\n%q\nand this package\n%q\nin\n%q", got, want, index)
	}
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}
