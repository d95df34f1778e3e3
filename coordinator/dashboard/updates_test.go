package dashboard_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// updates returns what happened after a number, and the number to go on from.
func (h *fixture) updates(after int64) ([]coordinator.Update, int64) {
	h.t.Helper()
	found, err := h.reader.UpdatesAfter(h.t.Context(), after, 100)
	testkit.Check(h.t, err)
	last, err := h.reader.LastUpdate(h.t.Context())
	testkit.Check(h.t, err)
	if len(found) > 0 && found[len(found)-1].Sequence != last {
		h.t.Errorf("the newest update has number %d, LastUpdate says %d", found[len(found)-1].Sequence, last)
	}
	return found, last
}

func TestEachAnswerOfARebuilderIsAnUpdate(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	r := h.open("hello", "1.0")
	h.evaluate()
	h.announce()
	found, last := h.updates(0)
	if len(found) == 0 || found[0].Source != "hello" || found[0].State != bus.StateBuilding {
		t.Fatalf("after the opening: %+v", found)
	}
	for i, answer := range []func(i int){
		func(i int) { h.vote(r.ID, i, build(t, "one", "hello_1.0_amd64.deb")) },
		func(i int) { h.report(r.ID, i, attest.BuildFailed) },
		func(i int) { h.vote(r.ID, i, build(t, "one", "hello_1.0_amd64.deb")) },
	} {
		answer(i)
		h.evaluate()
		found, last = h.updates(last)
		if len(found) != 1 || !found[0].Progress || found[0].Release != r.ID || found[0].State != bus.StateBuilding {
			t.Errorf("after answer %d: %+v, want one update with the same state", i+1, found)
		}
	}
	h.evaluate()
	if found, _ := h.updates(last); len(found) != 0 {
		t.Errorf("nothing happened, and %+v was told", found)
	}
}

func TestUnderTheEmbargoNoUpdateTellsWhetherBuildsAreEqual(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	r := h.open("hello", "1.0")
	h.vote(r.ID, 0, build(t, "one", "hello_1.0_amd64.deb"))
	h.evaluate()
	_, last := h.updates(0)
	h.vote(r.ID, 0, build(t, "other", "hello_1.0_amd64.deb")) // the same rebuilder says something else
	h.evaluate()
	if found, _ := h.updates(last); len(found) != 0 {
		t.Errorf("%+v was told, but nothing that the page shows has changed", found)
	}
}
