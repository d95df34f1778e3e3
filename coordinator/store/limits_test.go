package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A planner to which nothing costs anything runs a subquery as often as it can.
func TestNobodyClaimsMoreThanAskedForWhateverThePlan(t *testing.T) {
	t.Parallel()
	const limit, rows = 3, 12
	w := newPrivateFixture(t)
	for i, id := range w.many(2*rows, rules{invited: operators("alpha", "beta"), threshold: 2}) {
		b := build(t, fmt.Sprint(i), fmt.Sprintf("file-%d.deb", i))
		w.ingest(w.vote(id, "alpha", b), w.vote(id, "beta", b))
	}
	w.evaluate()
	undecided, err := w.writer.ClaimUndecided(t.Context(), rows, time.Minute)
	testkit.Check(t, err)
	var decisions []coordinator.Decision
	for _, u := range undecided {
		decisions = append(decisions, w.decision(u, fingerprint))
	}
	_, err = w.writer.Decide(t.Context(), decisions)
	testkit.Check(t, err)
	w.publish()
	for i := range rows {
		f := randomFile(10)
		w.bring(f)
		n := w.newIndex(f)
		n.Request.Index = fmt.Sprintf("index-%d", i)
		n.Envelope, err = n.Request.Seal(ed(t, n.Request.Publisher))
		testkit.Check(t, err)
		n.Digest = n.Envelope.Digest()
		_, err = w.writer.RequestIndex(t.Context(), n)
		testkit.Check(t, err)
	}
	_, err = w.owner.Exec(t.Context(), `
		DO $$ DECLARE setting text; BEGIN
			FOREACH setting IN ARRAY ARRAY['enable_material = off', 'enable_memoize = off', 'seq_page_cost = 0', 'random_page_cost = 0',
				'cpu_tuple_cost = 0', 'cpu_index_tuple_cost = 0', 'cpu_operator_cost = 0']
			LOOP EXECUTE format('ALTER DATABASE %I SET %s', current_database(), setting); END LOOP;
		END $$`)
	testkit.Check(t, err)
	planned := openWriter(t, w.dsn)
	for what, claim := range map[string]func() (int, error){
		"undecided releases": func() (int, error) {
			c, err := planned.ClaimUndecided(t.Context(), limit, time.Minute)
			return len(c), err
		},
		"signing jobs": func() (int, error) {
			c, err := planned.ClaimJobs(t.Context(), limit, time.Minute)
			return len(c), err
		},
		"decisions without evidence": func() (int, error) {
			c, err := planned.ClaimUnsigned(t.Context(), 0, limit, time.Minute)
			return len(c), err
		},
		"decisions without anchor": func() (int, error) {
			c, err := planned.ClaimAnchors(t.Context(), limit, time.Minute)
			return len(c), err
		},
		"requested indexes": func() (int, error) {
			c, err := planned.ClaimIndexes(t.Context(), limit, time.Minute)
			return len(c), err
		},
	} {
		if n, err := claim(); err != nil || n != limit {
			t.Errorf("%s: %d claimed, %v, want %d", what, n, err, limit)
		}
	}
}
