package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/coordinator"
)

// safeCommit is the value of synchronous_commit with which neither a crash nor a failover loses a
// commit, whatever the server's default is. Only remote_apply is stronger than on, so it stays.
// Setting NULL returns the default, even after [Writer.txAsync] has set another value.
const safeCommit = `CASE set_config('synchronous_commit', NULL, true) WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END`

// awaitStandby makes the commit of its transaction wait for the disk, and for the synchronous
// standbys if there are any. They then have all that this server has shown before.
//
// A row can be visible and not replicated: PostgreSQL shows it when the wait of its commit is
// cancelled, and after a restart. Only a transaction that has written waits, so this one writes an
// empty message to the write-ahead log, which locks nothing.
const awaitStandby = `
	SELECT set_config('synchronous_commit', ` + safeCommit + `, true),
	       CASE WHEN current_setting('synchronous_standby_names') <> '' THEN pg_logical_emit_message(true, 'reprosign', ''::text) END`

var errNotReplicated = fmt.Errorf("%w: the synchronous standby has not confirmed the commit; check pg_stat_replication", coordinator.ErrUnavailable)

// txConfirmed is [Writer.txAsync] for a result that somebody signs on, or is told of. If do has found
// one, confirmed returns only when no failover can lose it. Reading and waiting are one
// transaction, because the next one may be at another server.
func (w *Writer) txConfirmed(ctx context.Context, what string, do func(pgx.Tx) (found bool, err error)) error {
	return w.txAsync(ctx, what, func(tx pgx.Tx) error {
		found, err := do(tx)
		if err == nil && found {
			_, err = tx.Exec(ctx, awaitStandby)
		}
		return err
	})
}

// confirmedRows is [Writer.txConfirmed] for the rows of one statement.
func confirmedRows[T any](ctx context.Context, w *Writer, what string, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	var all []T
	err := w.txConfirmed(ctx, what, func(tx pgx.Tx) (bool, error) {
		rows, err := tx.Query(ctx, sql, args...)
		all, err = collect(rows, err, scan)
		return len(all) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// waitCancelled is set in the custom data of a connection by [recordCancelledWait].
const waitCancelled = "wait for the standby cancelled"

// recordCancelledWait notes the only sign that a commit has stopped waiting for the standby:
// PostgreSQL reports success, with a warning. Its text is translated, and it has no code of its own.
func recordCancelledWait(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.SeverityUnlocalized == "WARNING" && n.File == "syncrep.c" {
		c.CustomData()[waitCancelled] = true
	}
}
