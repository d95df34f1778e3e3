//go:build bench

package repositories_test

import (
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

var (
	fleetBuildTime = flag.Duration("fleet.build", 4*time.Second, "how long the urgent fix builds, and the average package of the mass rebuild")
	fleetFixes     = flag.Int("fleet.fixes", 9, "urgent fixes during the mass rebuild, at most 29")
)

// idleFixes is the number of fixes in the baseline, whose times hardly differ.
const idleFixes = 3

// The same fleet gets urgent fixes while it is idle, and then during a mass rebuild.
func TestBenchAnUrgentFixDuringAMassRebuild(t *testing.T) {
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) {
		suite := &p.Suites[0]
		suite.Kinds = []string{packaging.Pacman}
		// These are the times of a new installation. A signature then waits for all three operators.
		suite.Deadline, suite.Settle, suite.SettleFromQuorum = 24*3600, 600, true
	}})
	f := &fleet{Installation: h, t: t, during: waitForBuildTime}
	f.start()
	var idle, loaded []time.Duration
	for i := range idleFixes {
		idle = append(idle, f.timeFix(i))
	}

	// A fix and the pause before it take at most four build times, in each of which a slot builds one package.
	for _, p := range massRebuild((*fleetFixes + 1) * 4 * slotsPerOperator) {
		f.request(p, false)
	}
	from := time.Now()
	random := rand.New(rand.NewPCG(1, 1))
	for i := range *fleetFixes {
		// Without the pause, each fix would come just when builds have begun.
		testkit.Check(t, retry.Sleep(t.Context(), scaled(*fleetBuildTime, 0.5+random.Float64())))
		loaded = append(loaded, f.timeFix(idleFixes+i))
	}
	if f.queued() == 0 {
		t.Fatal("the queue was empty before the last fix was signed")
	}
	f.awaitWhileBuilding("an empty queue", func() bool { return f.queued() == 0 })
	until := time.Now()
	f.awaitWhileBuilding("the last signature", func() bool { return f.count(`reprosign.request_progress WHERE open`) == 0 })

	t.Logf("urgent fix on an idle fleet: median %v of %v", median(idle), idle)
	t.Logf("urgent fix during the mass rebuild: median %v of %v", median(loaded), loaded)
	t.Logf("ratio: median %.2f, longest %.2f (target: at most 2)",
		median(loaded).Seconds()/median(idle).Seconds(), slices.Max(loaded).Seconds()/median(idle).Seconds())
	f.logBusyShares(from, until)
}

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

// waitForBuildTime gives a package of the mass rebuild between half and one and a half times the fix's
// time, the same on every machine.
func waitForBuildTime(ctx context.Context, job backend.Job) error {
	factor := 1.0
	if place, inMass := placeInMassRebuild(job.Source); inMass {
		factor = 0.5 + rand.New(rand.NewPCG(uint64(place), 1)).Float64()
	}
	return retry.Sleep(ctx, scaled(*fleetBuildTime, factor))
}

// timeFix returns the time from an urgent request to its signature.
func (f *fleet) timeFix(number int) time.Duration {
	begun := time.Now()
	release := f.request(&packageFile{name: "openssl", number: number}, true)
	f.AwaitState(f.t, release, bus.StateSigned)
	return time.Since(begun).Round(10 * time.Millisecond)
}

// logBusyShares prints for which share of a period the slots were building.
func (f *fleet) logBusyShares(from, until time.Time) {
	period := until.Sub(from)
	busy := map[string]time.Duration{}
	var all time.Duration
	for _, b := range f.finished() {
		within := max(min(b.ended.Sub(from), period)-max(b.begun.Sub(from), 0), 0)
		busy[b.rebuilder] += within
		all += within
	}
	percent := func(d time.Duration, slots float64) float64 { return 100 * d.Seconds() / (slots * period.Seconds()) }
	f.t.Logf("busy while the queue had work (%v): %.1f%% (target: 90%%)", period.Round(time.Second), percent(all, fleetSlots))
	for _, key := range f.Rebuilders {
		f.t.Logf("  %s: %.1f%%", key.Name(), percent(busy[key.Name()], slotsPerOperator))
	}
	f.t.Logf("%d builds for %d requests", len(f.finished()), f.count(`reprosign.requests`))
}
