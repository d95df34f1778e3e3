package store_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// decidable returns the decisions about releases that are in their last attempt.
func (w *fixture) decidable(releases int) (decisions []coordinator.Decision) {
	w.t.Helper()
	for i := range releases {
		source := fmt.Sprint("hello-", i)
		r, b := w.open(source, "1.0", rules{invited: operators("alpha", "beta"), threshold: 2}), build(w.t, source, source+"_1.0_amd64.deb")
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	}
	w.evaluate()
	for _, u := range w.claim(time.Minute) {
		decisions = append(decisions, w.decision(u, fingerprint))
	}
	return decisions
}

func (w *fixture) wantReopened(n int) {
	w.t.Helper()
	if waiting, _, err := w.writer.Unopened(w.t.Context(), 100, 0); err != nil || len(waiting) != n {
		w.t.Errorf("%d requests are opened again, want %d; %v", len(waiting), n, err)
	}
}

func TestNoDecisionIsStoredUnderAnEndedPolicy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.decidable(3)
	d[0].Expires = attest.At(w.now())
	for i := range 2 { // by expiry, then by succession
		if refused, err := w.writer.Decide(t.Context(), d[i:i+1]); err != nil || len(refused) != 1 || w.state(d[i].Release) != bus.StateExpired {
			t.Fatalf("decision %d: refused %v, %v", i, refused, err)
		}
		w.addPolicy(uint64(2 + i))
	}
	testkit.Check(t, w.writer.Expire(t.Context(), d[2].Release, d[2].Fence, "superseded", "", true))
	w.wantReopened(3)
}

func TestDecisionsPrecedeAPolicyThatIsStoredAtTheSameTime(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	decisions := w.decidable(8)
	var group sync.WaitGroup
	for i, d := range decisions {
		if i == len(decisions)/2 {
			w.addPolicy(2)
		}
		group.Go(func() {
			if _, err := w.writer.Decide(t.Context(), []coordinator.Decision{d}); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	w.publish()
	const late = `SELECT count(*) FROM reprosign.decisions d JOIN reprosign.log_entries e ON e.leaf = d.leaf
		 WHERE e.index > (SELECT index FROM reprosign.policies JOIN reprosign.log_entries USING (leaf) WHERE serial = 2)`
	if n := w.count(late); n > 0 {
		t.Errorf("%d decisions are logged after the next policy", n)
	}
	w.wantReopened(len(decisions) - w.count(`SELECT count(*) FROM reprosign.decisions`))
}

func TestNoDecisionAboutAnIndexIsStoredUnderAnEndedPolicy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	n := w.request(randomFile(10))
	j, d := w.claimIndex(n), w.indexDecision(n)
	expired := d
	expired.Expires = attest.At(w.now())
	if err := w.writer.DecideIndex(t.Context(), j, expired); !errors.Is(err, coordinator.ErrSuperseded) {
		t.Errorf("after the expiry: %v", err)
	}
	w.addPolicy(2)
	if err := w.writer.DecideIndex(t.Context(), j, d); !errors.Is(err, coordinator.ErrSuperseded) {
		t.Errorf("after the next policy: %v", err)
	}
}

// A coordinator loads the policies before it judges, so a policy can be stored between these steps.
func TestAReleaseIsJudgedAgainSoonIfItsJudgeMissedANewPolicy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	w.addPolicy(2)

	judged, err := w.writer.EvaluateDue(t.Context(), 1, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: bus.StateBuilding, Due: r.Opening.Deadline}
	})
	testkit.Check(t, err)

	if judged != 1 {
		t.Fatalf("%d releases were judged, want 1", judged)
	}
	var due time.Time
	testkit.Check(t, w.owner.QueryRow(t.Context(), `SELECT due_at FROM releases WHERE id = $1`, r.ID[:]).Scan(&due))
	if due.After(w.now().Add(time.Minute)) {
		t.Errorf("the release waits until %v under a superseded policy", due)
	}
}
