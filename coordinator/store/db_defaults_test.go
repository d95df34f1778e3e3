package store_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// setDefaults changes what new sessions of a database begin with, as its admin may.
func setDefaults(t *testing.T, dsn string, settings ...string) {
	t.Helper()
	conn := testkit.Must(pgx.Connect(t.Context(), dsn))
	defer func() { testkit.Check(t, conn.Close(t.Context())) }()
	for _, setting := range settings {
		testkit.Must(conn.Exec(t.Context(), "ALTER DATABASE "+conn.Config().Database+" SET "+setting))
	}
}

// dequeueAtTheSameTime has a second coordinator wait for the queue while the first takes the only request.
func (w *fixture) dequeueAtTheSameTime(t *testing.T) {
	t.Helper()
	const quota = 1
	w.open("hello", "1.0", rules{invited: operators("alpha"), threshold: 1}) // it uses up the quota
	_, _, err := w.writer.Enqueue(t.Context(), w.submission("hello", "2.0", nil), quota, false)
	testkit.Check(t, err)

	var seenBySecond []backlog.Head
	second := make(chan error, 1)
	_, err = w.writer.Dequeue(t.Context(), time.Hour, func(s backlog.State) (backlog.Head, bool) {
		go func() {
			_, err := w.writer.Dequeue(t.Context(), time.Hour, func(s backlog.State) (backlog.Head, bool) {
				seenBySecond = s.Heads
				return backlog.Head{}, false
			})
			second <- err
		}()
		testkit.Eventually(t, "the second coordinator's wait", func() bool {
			return len(second) > 0 || w.count(`SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database
				WHERE datname = current_catalog AND NOT granted AND waitstart < clock_timestamp() - interval '100 ms'`) > 0
		})
		return s.Heads[0], true
	})
	testkit.Check(t, err, <-second)
	if len(seenBySecond) != 0 {
		t.Errorf("the second coordinator sees the request that the first has taken: %v", seenBySecond)
	}
}

func TestCoordinatorsTakeTurnsWhateverTheServersDefaults(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"default_transaction_isolation = 'repeatable read'",
		"default_transaction_isolation = serializable",
		"lock_timeout = '50ms'",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			dsn := postgrestest.Database(t, storetest.Migrate)
			setDefaults(t, dsn, setting)
			fixtureOn(t, dsn).dequeueAtTheSameTime(t)
		})
	}
}

func TestTheSchemaIsCreatedWhateverTheServersDefaultsForText(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, nil)
	setDefaults(t, dsn, "standard_conforming_strings = off", "client_encoding = LATIN1")
	testkit.Check(t, store.Migrate(t.Context(), dsn))
	testkit.Check(t, openWriter(t, dsn).CheckSchema(t.Context()))
}
