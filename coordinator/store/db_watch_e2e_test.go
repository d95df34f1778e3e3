//go:build e2e

package store_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func watchfulWriter(t *testing.T, dsn string) *store.Writer {
	t.Helper()
	w, err := store.OpenWatchfulWriter(t.Context(), dsn)
	testkit.Check(t, err)
	t.Cleanup(w.Close)
	return w
}

// execute runs a statement in a transaction, and fails the test if that hangs.
func execute(t *testing.T, w *store.Writer, sql string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	err := w.Transaction(ctx, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sql)
		return err
	})
	testkit.Check(t, ctx.Err())
	return err
}

func TestE2ENothingWaitsForASilentServerOnceAnotherIsFound(t *testing.T) {
	t.Parallel()
	dsn, servers := postgrestest.Proxies(t, postgrestest.Database(t, storetest.Migrate), 2)
	defer servers[0].Close()
	defer servers[1].Close()
	w := watchfulWriter(t, dsn)
	topics := testkit.Must(w.Listen(t.Context()))
	awaitAllTopics(t, topics)
	servers[0].HangAfter("last words")
	if !unavailable(t, execute(t, w, `SELECT 'last words'`)) {
		t.Error("a silent server has answered")
	}
	testkit.Eventually(t, "the second server", func() bool { return !unavailable(t, execute(t, w, `SELECT`)) && w.Reachable() == nil })
	awaitAllTopics(t, topics)
	servers[1].Hang()
	testkit.Eventually(t, "no server", func() bool { return unavailable(t, w.Reachable()) })
}

func TestE2EALongStatementIsNoFault(t *testing.T) {
	t.Parallel()
	dsn, _ := postgrestest.Proxies(t, postgrestest.Database(t, storetest.Migrate), 2)
	w := watchfulWriter(t, dsn)
	testkit.Check(t, execute(t, w, `SELECT pg_sleep(4)`))
	testkit.Check(t, w.Reachable())
}

func TestE2EAFrozenCoordinatorLosesItsLocksAndCommitsNothing(t *testing.T) {
	t.Parallel()
	const lock = `SELECT FROM log_state FOR UPDATE`
	for moment, last := range map[string][]pgproto3.FrontendMessage{
		"between statements": nil,
		"within a batch":     {&pgproto3.Parse{Query: `SELECT`}, &pgproto3.Bind{}, &pgproto3.Execute{}},
	} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			dsn := postgrestest.Database(t, storetest.Migrate)
			err := watchfulWriter(t, dsn).Transaction(t.Context(), func(tx pgx.Tx) error {
				testkit.Must(tx.Exec(t.Context(), lock))
				wire := tx.Conn().PgConn().Frontend()
				for _, m := range last {
					wire.Send(m)
				}
				testkit.Check(t, wire.Flush())
				testkit.Check(t, execute(t, watchfulWriter(t, dsn), lock))
				return nil
			})
			if !unavailable(t, err) {
				t.Error("it has committed")
			}
		})
	}
}
