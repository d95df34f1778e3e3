package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// txTries bounds how often a transaction that lost against another is repeated at once.
const txTries = 4

// asOf is the time by which queues are searched for what has fallen due: when the
// transaction began. clock_timestamp() passes while a statement runs, so that no index
// scan ends at it: all that waits would be read, to find that it is not due. What
// fell due since the transaction began is found by the next round.
//
// Where up to a limit of rows is locked to be changed in the same statement, the
// locking query stands in a WITH clause that is worked out once: the planner may run a
// subquery anew for every row of the outer one, each time to lock as many others.
const asOf = `now()`

// tx runs do in one transaction, repeating it when it lost against another one.
// do must not keep anything of an earlier try. The synchronous standbys then have all that do has
// read, even if it has written nothing.
func (w *Writer) tx(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; " + awaitStandby}, do)
}

// txAsync is tx for what can be worked out again after a crash of the database:
// leases, verdicts that are not decisions, notes of what was published. It does
// not wait for the disk. Whatever is stored on the strength of it waits, and
// takes these earlier commits to the disk with it.
func (w *Writer) txAsync(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; SET LOCAL synchronous_commit TO off"}, do)
}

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

// txOnce runs a transaction once.
func (w *Writer) txOnce(ctx context.Context, o pgx.TxOptions, do func(pgx.Tx) error) error {
	conn, err := w.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	notes := conn.Conn().PgConn().CustomData()
	delete(notes, waitCancelled)
	err = pgx.BeginTxFunc(ctx, conn, o, do)
	// Callers acknowledge what exists already, and a rollback waits for nobody.
	if errors.Is(err, coordinator.ErrExists) {
		if _, err := conn.Exec(ctx, awaitStandby); err != nil {
			return err
		}
	}
	if _, cancelled := notes[waitCancelled]; cancelled {
		return errNotReplicated
	}
	return err
}

// wrap says what was going on when err happened, and classes it.
func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, classify(err))
}

// notify announces topics when the transaction commits.
func notify(ctx context.Context, tx pgx.Tx, topics ...coordinator.Topic) error {
	for _, t := range topics {
		if _, err := tx.Exec(ctx, `SELECT pg_notify($1, $2)`, channel, string(t)); err != nil {
			return err
		}
	}
	return nil
}

// exec queues a statement whose result nobody needs.
func exec(b *pgx.Batch, sql string, args ...any) { b.Queue(sql, args...) }

// send runs a batch and returns its first error.
func send(ctx context.Context, tx pgx.Tx, b *pgx.Batch) error { return tx.SendBatch(ctx, b).Close() }

// nullable returns the bytes of a digest, or null for zero.
func nullable(d attest.Digest) []byte {
	if d.IsZero() {
		return nil
	}
	return d[:]
}

// column returns the bytes of digests, as a bytea[] parameter.
func column(digests []attest.Digest) [][]byte {
	out := make([][]byte, len(digests))
	for i := range digests {
		out[i] = digests[i][:]
	}
	return out
}

// collect reads rows into a slice.
func collect[T any](rows pgx.Rows, err error, scan func(pgx.CollectableRow) (T, error)) ([]T, error) {
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, scan)
}
