package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// txTries is the maximum number of attempts at a transaction that conflicts with others.
const txTries = 4

// asOf is the SQL expression for "now" in queries that look for due rows. It is the start
// of the transaction. clock_timestamp() is volatile and cannot bound an index scan, so a
// query with it would read every waiting row. Rows that become due during the transaction
// are found in the next round.
//
// Queries that lock up to a limit of due rows and update them in one statement put the
// locking query in a materialized WITH clause. The planner may re-run a plain subquery for
// every outer row, and each run would lock more rows.
const asOf = `now()`

// tx runs do in a transaction with a synchronous commit. what describes the operation in
// errors. After a serialization failure or deadlock, tx runs do again, up to txTries times
// in all, so do must reset any state from an earlier attempt.
//
// When tx succeeds, the synchronous standbys have everything that do has read, even if do
// has written nothing.
func (w *Writer) tx(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; " + awaitStandby}, do)
}

// txAsync runs do in a transaction with synchronous_commit off, so a database crash can
// lose the commit. Use it only for state that can be recomputed, such as leases and
// evaluations that are not decisions. Any later synchronous commit also flushes this
// commit, so durable state never depends on a lost one. do may run more than once, as in
// [Writer.tx].
func (w *Writer) txAsync(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; SET LOCAL synchronous_commit TO off"}, do)
}

// txWithRetries runs do in a transaction with the options o, and retries after a conflict.
func (w *Writer) txWithRetries(ctx context.Context, what string, o pgx.TxOptions, do func(pgx.Tx) error) error {
	var err error
	for range txTries {
		err = w.txOnce(ctx, o, do)
		if !isConflict(err) {
			break
		}
	}
	w.recordFullDisk(err)
	return wrap(what, err)
}

// txOnce runs do in one transaction, without retries. It returns errNotReplicated if the
// wait for the standby was canceled.
func (w *Writer) txOnce(ctx context.Context, o pgx.TxOptions, do func(pgx.Tx) error) error {
	conn, err := w.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	// The notice handler recordCancelledWait sets the key waitCancelled on the connection.
	connData := conn.Conn().PgConn().CustomData()
	delete(connData, waitCancelled)
	err = pgx.BeginTxFunc(ctx, conn, o, do)
	// Most callers treat ErrExists as success and acknowledge the existing data, so that
	// data must be replicated. The transaction was rolled back, and a rollback does not
	// wait for the standby, so wait here.
	if errors.Is(err, coordinator.ErrExists) {
		if _, err := conn.Exec(ctx, awaitStandby); err != nil {
			return err
		}
	}
	if _, cancelled := connData[waitCancelled]; cancelled {
		return errNotReplicated
	}
	return err
}

// wrap classifies err and prefixes it with what, the operation that failed. It returns nil
// if err is nil.
func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, classify(err))
}

// notify sends a notification for each topic. PostgreSQL delivers them when the transaction
// commits.
func notify(ctx context.Context, tx pgx.Tx, topics ...coordinator.Topic) error {
	for _, t := range topics {
		if _, err := tx.Exec(ctx, `SELECT pg_notify($1, $2)`, channel, string(t)); err != nil {
			return err
		}
	}
	return nil
}

// exec adds a statement to the batch b. [send] runs it and discards its result.
func exec(b *pgx.Batch, sql string, args ...any) { b.Queue(sql, args...) }

// send runs a batch and returns its first error.
func send(ctx context.Context, tx pgx.Tx, b *pgx.Batch) error { return tx.SendBatch(ctx, b).Close() }

// nullable returns d as a query parameter, which is NULL if d is zero.
func nullable(d attest.Digest) []byte {
	if d.IsZero() {
		return nil
	}
	return d[:]
}

// column converts digests to a bytea[] query parameter.
func column(digests []attest.Digest) [][]byte {
	out := make([][]byte, len(digests))
	for i := range digests {
		out[i] = digests[i][:]
	}
	return out
}

// collect scans rows into a slice. rows and err are the results of a Query call.
func collect[T any](rows pgx.Rows, err error, scan func(pgx.CollectableRow) (T, error)) ([]T, error) {
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, scan)
}
