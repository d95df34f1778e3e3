package histories_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"strings"
	"testing"
)

var (
	firstSeed = flag.Uint64("histories.first", 1, "seed of the first random history")
	seedCount = flag.Uint64("histories.count", 0, "number of random histories; 0 leaves it to the test")
)

// randomHistories returns histories by their names. The flags can choose other seeds.
func randomHistories(count uint64, events int) map[string]history {
	all := map[string]history{}
	for i := range cmp.Or(*seedCount, count) {
		seed := *firstSeed + i
		all[fmt.Sprint("seed ", seed)] = generate(seed, events, formats)
		if i%2 == 0 {
			all[fmt.Sprint("seed ", seed, " for rpm")] = generate(seed, events, rpmFormats)
		}
	}
	return all
}

// driver executes the steps of a history against the product.
type driver interface {
	take(s step) outcome
	// offers returns what machines without the install-time check install from an index.
	offers(index string) offers
}

// outcome is the exit status and output of a command.
type outcome struct {
	status int
	output string
}

// play runs h on d. After each step, it compares the result with the oracle and calls
// checks.
func play(t *testing.T, h history, d driver, checks ...func(o *oracle, s step, status int)) {
	t.Helper()
	var taken []string
	defer func() {
		if t.Failed() {
			t.Logf("the history (%v):\n%s", h.settings, strings.Join(taken, "\n"))
		}
	}()
	o := newOracle(h.format)
	for line := range strings.Lines(strings.TrimSpace(h.script)) {
		taken = append(taken, strings.TrimSpace(line))
		s := parseStep(line)
		status := o.take(s)
		wantResult(t, d, s, o, status)
		if s.has("--twice") {
			t.Logf("repeating step %d", len(taken))
			wantResult(t, d, s, o, status)
		}
		for _, check := range checks {
			check(o, s, status)
		}
	}
}

func wantResult(t *testing.T, d driver, s step, o *oracle, status int) {
	t.Helper()
	result := d.take(s)
	if result.status != status {
		t.Fatalf("the last step ends with status %d, want %d:\n%s", result.status, status, result.output)
	}
	for _, index := range indexes {
		if got, want := d.offers(index), o.indexes[index].offers(); !maps.Equal(got, want) {
			t.Fatalf("in %s:\n%s%s", index, describeDifference(got, want), result.output)
		}
	}
}

func describeDifference(got, want offers) string {
	describe := func(f file) string {
		if f == (file{}) {
			return "nothing"
		}
		return f.String()
	}
	both := offers{}
	maps.Copy(both, got)
	maps.Copy(both, want)
	var text strings.Builder
	for n := range both {
		if got[n] != want[n] {
			fmt.Fprintf(&text, "%s installs %s, want %s\n", n.machine, describe(got[n]), describe(want[n]))
		}
	}
	return text.String()
}
