package store_test

import (
	"strconv"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// anotherTry submits hello 1.0 with a recipe of its own, and returns the release to open.
func (w *fixture) anotherTry(way string, r rules) coordinator.NewRelease {
	w.t.Helper()
	s := w.submission("hello", "1.0", nil)
	s.Request.Recipe.Parameters = map[string]string{"way": way}
	var err error
	s.Envelope, err = s.Request.Seal(ed(w.t, s.Request.Publisher))
	testkit.Check(w.t, err)
	s.Digest = s.Envelope.Digest()
	_, _, err = w.writer.Enqueue(w.t.Context(), s, 1<<20, false)
	testkit.Check(w.t, err)
	return w.newRelease(s, r)
}

func TestOfTriesThatOpenAtOnceOnlyTheLastIsListed(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var tries []coordinator.NewRelease
	for i := range 8 {
		tries = append(tries, w.anotherTry(strconv.Itoa(i), rules{invited: operators("alpha", "beta"), threshold: 2}))
	}
	var group errgroup.Group
	for _, try := range tries {
		group.Go(func() error { return w.writer.Open(t.Context(), try) })
	}
	testkit.Check(t, group.Wait())
	inOrder, err := w.reader.Tries(t.Context(), []attest.Digest{tries[0].ID})
	testkit.Check(t, err)
	last := inOrder[tries[0].ID][len(tries)-1]
	listed, err := w.reader.Listing(t.Context(), coordinator.Filter{Source: "hello", LastTries: true}, len(tries))
	if err != nil || len(listed) != 1 || listed[0].Release != last {
		t.Errorf("last tries: %+v, %v; want only %v", listed, err, last)
	}
}
