package store_test

import (
	"testing"
	"time"
)

func TestEvaluateLeasesWhatCloses(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "file.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	n, closed, err := w.writer.Evaluate(t.Context(), 10, time.Minute, judge(2))
	if err != nil || n != 1 || len(closed) != 1 || closed[0].Release != r.ID || closed[0].Fence == 0 {
		t.Errorf("%d judged, closed: %+v, %v", n, closed, err)
	}
	if again := w.claim(time.Minute); len(again) != 0 {
		t.Errorf("leased again: %+v", again)
	}
}
