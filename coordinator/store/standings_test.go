package store_test

import (
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// anotherTry submits hello 1.0 with a recipe of its own, and returns the release to open.
func (w *world) anotherTry(way string, r rules) coordinator.NewRelease {
	w.t.Helper()
	s := w.submission("hello", "1.0", nil)
	s.Request.Recipe.Parameters = map[string]string{"way": way}
	var err error
	s.Envelope, err = s.Request.Seal(ed(w.t, s.Request.Publisher))
	testkit.Check(w.t, err)
	s.Digest = s.Envelope.Digest()
	_, _, err = w.writer.Submit(w.t.Context(), s, 1<<20)
	testkit.Check(w.t, err)
	return w.newRelease(s, r)
}

func TestOfTriesThatOpenAtOnceOnlyTheLastIsListed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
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

func TestReleasesFromBeforeTheStandingsAreCounted(t *testing.T) {
	t.Parallel()
	const standings = 70
	w := newPrivateWorld(t)
	r := rules{invited: operators("alpha", "beta"), threshold: 2}
	w.expire("hello")
	further := w.anotherTry("another", r)
	testkit.Check(t, w.writer.Open(t.Context(), further))
	newest := w.open("world", "1.10", r)
	w.open("world", "1.9", r)

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, standings-1))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	_, err := w.writer.Rank(t.Context(), 100)
	testkit.Check(t, err)

	found, err := w.reader.Standings(t.Context(), coordinator.Filter{Result: coordinator.ResultWaiting}, 10)
	testkit.Check(t, err)
	got := map[string]attest.Digest{}
	for _, s := range found {
		got[s.Source] = s.Release
	}
	if diff := cmp.Diff(map[string]attest.Digest{"hello": further.ID, "world": newest.ID}, got); diff != "" {
		t.Errorf("releases that count (-want +got):\n%s", diff)
	}
	listed, err := w.reader.Listing(t.Context(), coordinator.Filter{Source: "hello", LastTries: true}, 10)
	if err != nil || len(listed) != 1 || listed[0].Release != further.ID {
		t.Errorf("last tries: %+v, %v; want only the further try", listed, err)
	}
	counts, err := w.reader.LastTryCounts(t.Context())
	if diff := cmp.Diff(map[coordinator.State]int{coordinator.Building: 3}, counts[suite]); err != nil || diff != "" {
		t.Errorf("last tries by state: %v (-want +got):\n%s", err, diff)
	}
}
