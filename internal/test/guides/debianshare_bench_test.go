//go:build bench

package guides_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	week = 7 * 24 * time.Hour
	// How many bytes the packages of an update may have: all, and the compiled ones. Larger
	// updates can build for hours.
	largestUpdate   = 64 << 20
	largestCompiled = 5 << 20
)

// update is a source with the date of its changelog. Archives do not say when they published it.
type update struct {
	plans []sources.Plan
	date  time.Time
}

// TestBenchDebianShare rebuilds Debian's last stable updates, and prints how many are equal to the
// published ones. BENCH_SHARE is how many, 20 if it is not set.
func TestBenchDebianShare(t *testing.T) {
	want, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_SHARE"), "20"))
	testkit.Check(t, err)
	w := newDebianBuilder(t)
	updates := w.lastUpdates(t, want)
	var table strings.Builder
	equal := 0
	for _, u := range updates {
		same := true
		for _, p := range u.plans {
			r := w.tryAll(t, p)
			outcome, cause := "equal", ""
			if r.cause != "" {
				outcome = "failed"
				cause, _, _ = strings.Cut(r.cause, "\n")
			} else if len(r.differing) > 0 {
				outcome, cause = fmt.Sprintf("%d of %d files differ", len(r.differing), r.files), r.difference
			}
			outcome = strings.TrimSpace(outcome + " " + string(r.try.Way))
			same = same && r.equal()
			fmt.Fprintf(&table, "| %s | %s | %s | %s | %.0f | %.0f | %s |\n",
				r.source, u.date.Format(time.DateOnly), r.packages, outcome, r.environment.Seconds(), r.build.Seconds(), cause)
			t.Log(r.environment, r.build, r) // the table comes last, after an hour
		}
		if same {
			equal++
		}
	}
	t.Logf("%d of %d sources are equal\n| Source | Date | Build | Result | Environment (s) | Build (s) | Cause |\n| --- | --- | --- | --- | --- | --- | --- |\n%s",
		equal, len(updates), &table)
}

// tryAll follows a plan, and further tries until one is equal, as import does. It returns the
// last result.
func (w *debianBuilder) tryAll(t *testing.T, p sources.Plan) rebuildResult {
	t.Helper()
	r := w.rebuild(t, p)
	if r.equal() {
		return r
	}
	next, err := w.apt.Next(t.Context(), p.Try)
	if errors.Is(err, sources.ErrLastTry) {
		return r
	}
	testkit.Check(t, err)
	t.Logf("%v\ntrying %s", r, next.Try.Way)
	return w.tryAll(t, *next)
}

// lastUpdates chooses n updates at random: first from the last week, then from the week
// before, and so on.
func (w *debianBuilder) lastUpdates(t *testing.T, n int) []update {
	t.Helper()
	today := time.Now().Truncate(24 * time.Hour)
	random := rand.New(rand.NewPCG(uint64(today.Unix()), 0)) // the same packages all day
	recent, earlier := w.updates(t, largestUpdate)
	for _, some := range [][]sources.Available{recent, earlier} {
		random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	}
	var all []update
	for i, a := range slices.Concat(recent, earlier) {
		if i >= len(recent) && len(all) >= n {
			break
		}
		if plans := w.plans(t, a); plans != nil && compiledBytes(plans) <= largestCompiled {
			all = append(all, update{plans, w.dateOf(t, plans[0].Published[0])})
		}
	}
	slices.SortStableFunc(all, func(a, b update) int { return cmp.Compare(today.Sub(a.date)/week, today.Sub(b.date)/week) })
	return all[:min(n, len(all))]
}

func compiledBytes(plans []sources.Plan) (sum int64) {
	for _, p := range plans {
		for _, f := range p.Published {
			if !strings.HasSuffix(f.Name, "_all.deb") {
				sum += f.Size
			}
		}
	}
	return sum
}

// dateOf reads the time of a package's first member (ar(5)), which dpkg takes from the changelog.
func (w *debianBuilder) dateOf(t *testing.T, p sources.Published) time.Time {
	t.Helper()
	deb, err := os.ReadFile(w.download(t, p))
	testkit.Check(t, err)
	seconds, err := strconv.ParseInt(strings.TrimSpace(string(deb[24:36])), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", p.Name, err)
	}
	return time.Unix(seconds, 0).UTC()
}
