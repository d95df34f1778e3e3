package coverage_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestALowerVersionNeedsAnExemptionAndTheHigherOneMayReturn(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.decide(t, hello("1.9"), hello("1.10"))
		r.wantSigned(t, hello("1.10"))
		r.wantRefused(t, "1.9 is lower than 1.10", hello("1.9"))
		r.wantSigned(t, hello("1.9"), hello("1.10")) // the newest one stays
		r.wantRefused(t, "1.9 is lower than 1.10", hello("1.9"))
		r.exempt(t, hello("1.9"))
		r.wantSigned(t, hello("1.9"))
		r.wantSigned(t, hello("1.10"))
		r.wantSigned(t, hello("1.10"))
		r.wantSigned(t)
		r.wantSigned(t, hello("1.10"))
	}
}

func TestRemovingAPackageFirstIsNoWayToALowerVersion(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	r.wantSigned(t)
	r.wantRefused(t, "1 is lower than 2", hello("1"))
}

func TestWhatWasListedBesideAWithdrawnVersionMayStay(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	bad := r.decide(t, hello("1"), hello("2"), hello("3"))
	r.wantSigned(t, hello("2"), hello("3"))
	r.Withdraw(t, bad.ID)
	r.follow(t)
	r.wantRefused(t, "1 is lower than 2", hello("1"))
	r.wantSigned(t, hello("2"))
}

func TestEachArchitectureHasItsOwnNewestVersion(t *testing.T) {
	t.Parallel()
	of := func(architecture, version string) evidencetest.Package {
		return evidencetest.Package{Name: "hello", Version: version, Architecture: architecture, Content: architecture + version}
	}
	r := newRepository(t, attest.IndexReport)
	r.wantSigned(t, of("amd64", "5"), of("arm64", "2"))
	r.wantSigned(t, of("amd64", "5"), of("arm64", "3"))
	r.wantRefused(t, "4 is lower than 5", of("all", "4"))
	r.wantRefused(t, "1 is lower than 3", of("amd64", "6"), of("arm64", "1"))
	r.wantSigned(t, of("all", "6"))
	r.wantRefused(t, "4 is lower than 6", of("amd64", "4"))
}

func TestAnEpochRisesOnlyIfTheDecidedReleaseHasIt(t *testing.T) {
	t.Parallel()
	as := func(p evidencetest.Package, version string) evidencetest.Package {
		p.Source, p.Version = p.Name+" ("+p.Version+")", version
		return p
	}
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.decide(t, hello("1.0"), hello("2.0"), hello("1:0.5"))
		r.wantSigned(t, hello("2.0"))
		r.wantRefused(t, "lower epoch", as(hello("1.0"), "1:1.0"))
		r.wantRefused(t, "lower epoch", hello("2.0"), as(hello("1.0"), "1:1.0"))
		r.wantSigned(t)
		r.wantRefused(t, "lower epoch", as(hello("1.0"), "1:1.0"))
		r.wantSigned(t, hello("1:0.5"))
		r.wantRefused(t, "lower epoch", as(hello("1.0"), "1:1.0"))
	}
	// Debian's bsdutils has an epoch that its source does not have.
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1.0"), hello("2.0"))
	r.wantSigned(t, as(hello("1.0"), "1:1.0"))
	r.wantSigned(t, as(hello("2.0"), "1:2.0"))
	r.wantSigned(t)
	r.wantSigned(t, as(hello("2.0"), "1:2.0"))
}

// A model that remembers every index says what the log must say too, though the log has only a
// few bytes of each package that left.
func TestClientsNeverGetALowerVersionAndNothingElseIsRefused(t *testing.T) {
	t.Parallel()
	const versions = 12
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := newRepository(t, attest.IndexAll)
		for v := range versions {
			r.decide(t, hello(strconv.Itoa(v)))
		}
		last := []int{-1}          // the versions of the last index that had any
		replaced := map[int]bool{} // were listed, and then others without them
		for step := range 40 {
			var next []int
			var packages []evidencetest.Package
			for v := range min(versions, 3+step/4) {
				if random.IntN(3+step/4) == 0 {
					next, packages = append(next, v), append(packages, hello(strconv.Itoa(v)))
				}
			}
			lawful := len(next) == 0 || slices.Max(next) >= slices.Max(last) && !slices.ContainsFunc(next, func(v int) bool { return replaced[v] })
			if got := r.publish(t, packages...); lawful != (got.Refused == 0) {
				t.Fatalf("seed %d, step %d: %v after %v is lawful: %t, but got %v", seed, step, next, last, lawful, got.Problems)
			}
			if lawful && len(next) > 0 {
				for _, v := range last {
					replaced[v] = !slices.Contains(next, v)
				}
				last = next
			}
		}
	}
}
