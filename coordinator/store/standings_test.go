package store_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
)

func TestReleasesFromBeforeTheStandingsAreCounted(t *testing.T) {
	t.Parallel()
	const standings = 70
	w := newWorld(t)
	r := rules{invited: operators("alpha", "beta"), threshold: 2}
	w.expire("hello")
	s := w.submission("hello", "1.0", nil)
	s.Request.Recipe.Parameters = map[string]string{"way": "another"}
	var err error
	s.Envelope, err = s.Request.Seal(ed(t, s.Request.Publisher))
	must(t, err)
	s.Digest = s.Envelope.Digest()
	_, _, err = w.writer.Submit(t.Context(), s, 1<<20)
	must(t, err)
	further := w.newRelease(s, r)
	must(t, w.writer.Open(t.Context(), further))
	newest := w.open("world", "1.10", r)
	w.open("world", "1.9", r)

	must(t, store.Unmigrate(t.Context(), w.dsn, standings-1))
	must(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	_, err = w.writer.Rank(t.Context(), 100)
	must(t, err)

	found, err := w.reader.Standings(t.Context(), coordinator.Filter{Result: coordinator.ResultWaiting}, 10)
	must(t, err)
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
