//go:build e2e

package store_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/migrations"
)

func TestE2EMigrationsGoUpDownAndUpAgain(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, nil)
	for range 2 {
		testkit.Check(t, store.Migrate(t.Context(), dsn))
		testkit.Check(t, store.Migrate(t.Context(), dsn)) // nothing to do
		testkit.Check(t, store.Unmigrate(t.Context(), dsn, 0))
	}
	testkit.Check(t, store.Migrate(t.Context(), dsn))
	fixtureOn(t, dsn).open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
}

// Whichever of two tables a transaction takes first, in this order or the other.
func TestE2EMigrationOfReferencesWaitsForARunningCoordinatorWithoutDeadlock(t *testing.T) {
	t.Parallel()
	const references = 45
	w := newPrivateFixture(t)
	for _, order := range [][2]string{{"log_bodies", "signing_jobs"}, {"signing_jobs", "log_bodies"}, {"decisions", "openings"}} {
		testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, references-1))
		tx, err := w.connect("").Begin(t.Context())
		testkit.Check(t, err)
		write := func(table string) {
			t.Helper()
			_, err := tx.Exec(t.Context(), `LOCK TABLE `+table+` IN ROW EXCLUSIVE MODE`)
			testkit.Check(t, err)
		}
		write(order[0])
		migrated := make(chan error, 1)
		go func() { migrated <- store.Migrate(t.Context(), w.dsn) }()
		w.await(`SELECT count(*) FROM pg_stat_activity
		          WHERE datname = current_database() AND application_name = 'reprosign-migrate' AND wait_event_type = 'Lock'`, 1)
		write(order[1])
		testkit.Check(t, tx.Commit(t.Context()))
		testkit.Check(t, <-migrated)
	}
}

func TestE2EAMigrationContinuesWhenTheServerEndsItsSession(t *testing.T) {
	t.Parallel()
	const waiting = ` FROM pg_stat_activity
		WHERE datname = current_database() AND application_name = 'reprosign-migrate' AND wait_event_type = 'Lock'`
	newest, err := migrations.Newest()
	testkit.Check(t, err)
	w := newPrivateFixture(t)
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, newest-1))

	// This lock stops the last step just before it is recorded.
	tx, err := w.connect("").Begin(t.Context())
	testkit.Check(t, err)
	_, err = tx.Exec(t.Context(), `LOCK TABLE schema_version IN SHARE MODE`)
	testkit.Check(t, err)
	migrated := make(chan error, 1)
	go func() { migrated <- store.Migrate(t.Context(), w.dsn) }()
	w.await(`SELECT count(*)`+waiting, 1)
	_, err = w.owner.Exec(t.Context(), `SELECT pg_terminate_backend(pid, 60000)`+waiting)
	testkit.Check(t, err)
	testkit.Check(t, tx.Commit(t.Context()))

	testkit.Check(t, <-migrated)
	version := w.count(`SELECT max(version_id) FROM schema_version`)
	if int64(version) != newest {
		t.Errorf("the schema has version %d, want %d", version, newest)
	}
}

func TestE2EMigrationsOverADecidedReleaseKeepWhatItHolds(t *testing.T) {
	t.Parallel()
	const once = 19 // decisions have no envelope of their own since
	w := newPrivateFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.evaluate()
	decision := w.decision(w.claim(time.Minute)[0], fingerprint, second)
	_, err := w.writer.Decide(t.Context(), []coordinator.Decision{decision})
	testkit.Check(t, err)

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, once-1))
	encoded, err := decision.Envelope.Encode()
	testkit.Check(t, err)
	var stored []byte
	testkit.Check(t, w.owner.QueryRow(t.Context(), `SELECT envelope FROM decisions`).Scan(&stored))
	if !bytes.Equal(stored, encoded) {
		t.Errorf("decision of the older schema: %s\nwant %s", stored, encoded)
	}
	if n := w.count(`SELECT count(*) FROM signing_jobs WHERE state = 'waiting'`); n != 2 {
		t.Errorf("%d jobs of the older schema wait, want 2", n)
	}

	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer = openWriter(t, w.dsn)
	w.sequencer, err = sequencer.New(w.writer, ed(t, "log.example.org"), nil)
	testkit.Check(t, err)
	w.publish()
	jobs := w.jobs()
	if len(jobs) != 1 || jobs[0].Certificate != fingerprint { // the second follows when the first is done
		t.Fatalf("jobs of the decision: %+v", jobs)
	}
	if diff := cmp.Diff(decision.Envelope, jobs[0].Decision); diff != "" {
		t.Errorf("decision (-before +after the migration):\n%s", diff)
	}
	if diff := cmp.Diff(b.states, jobs[0].States); diff != "" {
		t.Errorf("states (-before +after the migration):\n%s", diff)
	}
	for _, table := range []string{"decisions", "artifact_sets"} {
		refusedWith(t, w.connect(""), restrictViolation, `DELETE FROM `+table)
	}
}
