package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The votes of a fixture say that they were built years ago.
func TestTheCoordinatorDatesABackdatedVoteByItsArrival(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 1})
	w.ingest(w.vote(r.ID, "alpha", build(t, "content", "hello.deb")))

	var finished attest.Time
	_, err := w.writer.EvaluateDue(t.Context(), 1, func(k coordinator.Case, _ attest.Time) coordinator.Transition {
		finished = k.Votes[0].Finished
		return coordinator.Transition{State: bus.StateBuilding}
	})
	testkit.Check(t, err)

	if finished < r.Opening.Opened {
		t.Errorf("the vote counts from %v, which is before the opening at %v", finished, r.Opening.Opened)
	}
}
