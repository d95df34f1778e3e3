package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/coordinator"
)

// safeCommit is an SQL expression for a value of synchronous_commit with which a crash
// loses no commit, and neither does a failover to a synchronous standby. The value is on,
// unless the server's default is the stronger remote_apply. set_config with NULL resets the
// setting and returns the default, even after [Writer.txAsync] has changed it.
const safeCommit = `CASE set_config('synchronous_commit', NULL, true) WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END`

// awaitStandby is an SQL statement that makes its transaction's commit synchronous. If the
// server has synchronous standbys, they have after that commit everything that was visible
// on this server before.
//
// A row can be visible without being replicated: this happens if its commit's wait was
// canceled, and after a restart. PostgreSQL waits only for a transaction that has written
// something, so if there are standbys, the statement writes an empty message to the
// write-ahead log, which takes no locks.
const awaitStandby = `
	SELECT set_config('synchronous_commit', ` + safeCommit + `, true),
	       CASE WHEN current_setting('synchronous_standby_names') <> '' THEN pg_logical_emit_message(true, 'reprosign', ''::text) END`

// errNotReplicated reports a commit that succeeded on the primary, but that a failover
// could lose.
var errNotReplicated = fmt.Errorf("%w: the synchronous standby has not confirmed the commit; check pg_stat_replication", coordinator.ErrUnavailable)

// txConfirmed runs do like [Writer.txAsync], for a result that will be signed or reported
// to a client. If do reports that it found a result, txConfirmed waits for the synchronous
// standbys, so that a failover cannot lose that result. The read and the wait share one
// transaction, because a second transaction could reach another server.
func (w *Writer) txConfirmed(ctx context.Context, what string, do func(pgx.Tx) (found bool, err error)) error {
	return w.txAsync(ctx, what, func(tx pgx.Tx) error {
		found, err := do(tx)
		if err == nil && found {
			_, err = tx.Exec(ctx, awaitStandby)
		}
		return err
	})
}

// confirmedRows runs one query in [Writer.txConfirmed], and returns its rows. It waits for
// the standbys if there are any rows.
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

// waitCancelled is the key that [recordCancelledWait] sets in a connection's custom data.
const waitCancelled = "wait for the standby cancelled"

// recordCancelledWait is a notice handler that marks c when a commit has stopped waiting
// for the standby. PostgreSQL then reports success, and a warning is the only sign. The
// warning's text is localized and it has no SQLSTATE of its own, so it is recognized by its
// source file.
func recordCancelledWait(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.SeverityUnlocalized == "WARNING" && n.File == "syncrep.c" {
		c.CustomData()[waitCancelled] = true
	}
}
