package store_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestDecisionsThatALogRefusedAreAnchoredAtOnceWhenItIsAnotherOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.decided("1.0")
	w.publish()
	w.unanchored(time.Minute)
	testkit.Check(t, w.writer.RetryAnchor(t.Context(), release, "refused by the log server", 6*time.Hour))
	if u := w.unanchored(time.Minute); len(u) != 0 {
		t.Fatal("a decision that was set aside is leased")
	}
	testkit.Check(t, w.writer.RecallAnchors(t.Context()))
	if u := w.unanchored(time.Minute); len(u) != 1 || u[0].Release != release || u[0].Attempts != 1 {
		t.Errorf("to anchor: %+v, want the release, as if for the first time", u)
	}
}
