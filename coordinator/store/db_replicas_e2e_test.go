//go:build e2e

package store_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/store"
)

// The trap of reference/ingest.md: with seven writers, one per rebuilder, and a
// threshold of seven, the last two voters must see each other.
func TestE2ENoQuorumIsLostWhenLastVotesCommitAtTheSameTime(t *testing.T) {
	t.Parallel()
	voteAtTheSameTime(t, 300, 30)
}

func TestE2EReplicasNeverClaimTheSameUndecidedRelease(t *testing.T) {
	t.Parallel()
	const releases = 200
	w := newFixture(t)
	ids := w.many(releases, rules{invited: operators("alpha", "beta"), threshold: 2})
	w.agreeOn(ids)
	var claimed sync.Map
	parallel(t, 4, 4, func(int) error {
		for {
			n, err := w.writer.EvaluateDue(t.Context(), 9, judge(2))
			if err != nil || n == 0 {
				return err
			}
		}
	})
	w.evaluate()
	parallel(t, 4, 4, func(int) error {
		for {
			us, err := w.writer.ClaimUndecided(t.Context(), 9, time.Minute)
			if err != nil || len(us) == 0 {
				return err
			}
			for _, u := range us {
				if _, twice := claimed.LoadOrStore(u.Release, true); twice {
					return fmt.Errorf("%s claimed twice", u.Release.Short())
				}
			}
		}
	})
	for _, u := range w.claim(time.Minute) {
		claimed.Store(u.Release, true)
	}
	n := 0
	claimed.Range(func(any, any) bool { n++; return true })
	if n != releases {
		t.Errorf("%d of %d claimed", n, releases)
	}
}

func TestE2EReplicasNeverClaimTheSameJob(t *testing.T) {
	t.Parallel()
	const releases, workers = 150, 6
	w := newFixture(t)
	w.logged(releases, fingerprint)
	var mu sync.Mutex
	claimed := map[attest.Digest]int{}
	writers := []*store.Writer{w.writer, openWriter(t, w.dsn)}
	parallel(t, workers, workers, func(i int) error {
		for {
			jobs, err := writers[i%2].ClaimJobs(t.Context(), 7, time.Minute)
			if err != nil || len(jobs) == 0 {
				return err
			}
			mu.Lock()
			for _, j := range jobs {
				claimed[j.Release]++
			}
			mu.Unlock()
		}
	})
	// A claim that found all candidates locked by others ends a worker early.
	for _, j := range w.jobs() {
		claimed[j.Release]++
	}
	if len(claimed) != releases {
		t.Errorf("%d jobs claimed, want %d", len(claimed), releases)
	}
	for id, n := range claimed {
		if n != 1 {
			t.Errorf("job of %s claimed %d times", id.Short(), n)
		}
	}
}

func TestE2EOfSeveralCoordinatorsOneTells(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	for range 3 {
		w.tell(h.receiver())
	}
	var sources []string
	for i := range 50 {
		sources = append(sources, fmt.Sprintf("s%d", i))
	}
	w.expire(sources...)
	w.await(`SELECT count(*) FROM webhook_notices`, 0)
	if len(h.got) != len(sources) {
		t.Errorf("%d notices about %d releases", len(h.got), len(sources))
	}
}

func TestE2EReplicasShareTheDecisionsToShow(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	want := map[attest.Digest]int{}
	for i := range 20 {
		want[w.decided(fmt.Sprintf("1.%d", i))] = 1
		if i%5 == 4 {
			w.publish()
		}
	}
	got := map[attest.Digest]int{}
	var mu sync.Mutex
	var replicas sync.WaitGroup
	for range 4 {
		replicas.Go(func() {
			writer := openWriter(t, w.dsn)
			for range 10_000 { // tries at most, of which most find nothing
				claimed, err := writer.ClaimUnsigned(t.Context(), 0, 3, time.Minute)
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				for _, u := range claimed {
					got[u.Release]++
				}
				enough := len(got) == len(want)
				mu.Unlock()
				if err != nil || enough {
					return
				}
			}
		})
	}
	replicas.Wait()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("leased (-want +got):\n%s", diff)
	}
}
