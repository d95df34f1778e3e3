package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Limits on how much of the log one call of queueUnsigned scans.
const (
	unsignedScan            = 10_000 // log entries
	unsignedScanCheckpoints = 1_000
)

// ClaimUnsigned leases up to limit decisions that still had no evidence bundle when they
// had been in the published log for minAge. Those that have been due longest come first.
//
// A bundle is normally stored with the signatures. A decision that was not signed needs one
// too, so that anybody can check it. The caller builds that bundle and passes it to
// [Writer.StoreUnsigned].
func (w *Writer) ClaimUnsigned(ctx context.Context, minAge time.Duration, limit int, lease time.Duration) ([]coordinator.Unsigned, error) {
	for more := true; more; {
		var err error
		if more, err = w.queueUnsigned(ctx, minAge); err != nil {
			return nil, err
		}
	}
	var claimed []coordinator.Unsigned
	err := w.txAsync(ctx, "leasing decisions without evidence", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT release FROM evidence_wanted WHERE claimable_at <= `+asOf+`
			        ORDER BY claimable_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED)
			UPDATE evidence_wanted w SET claimable_at = clock_timestamp() + $2
			  FROM u
			  JOIN decisions d ON d.release = u.release
			  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
			  JOIN log_entries i ON i.leaf = d.leaf
			  JOIN openings o ON o.id = u.release
			  JOIN requests q ON q.digest = o.request
			  JOIN artifact_sets l ON l.digest = d.set_digest
			 WHERE w.release = u.release
			RETURNING w.release, i.index, o.envelope, q.envelope, b.envelope, l.list`, limit, lease)
		claimed, err = collect(rows, err, scanUnsigned)
		return err
	})
	if err != nil {
		return nil, err
	}
	return claimed, nil
}

// queueUnsigned advances a cursor over one batch of the log entries that were published at
// least minAge ago, and queues the decisions among them that have no evidence. It reports
// whether more entries may remain. It reports false if another replica is scanning.
func (w *Writer) queueUnsigned(ctx context.Context, minAge time.Duration) (more bool, err error) {
	const what = "scanning the log for decisions without evidence"
	// from is the cursor, the next log index to scan. oldEnoughSize is the largest tree
	// size among the next checkpoints that are at least minAge old, or 0.
	var from, oldEnoughSize int64
	if err := w.pool.QueryRow(ctx, `
		SELECT p.next, COALESCE((SELECT max(c.size) FILTER (WHERE c.stored_at <= clock_timestamp() - $1::interval)
		                           FROM (SELECT size, stored_at FROM log_checkpoints WHERE size > p.next ORDER BY size LIMIT $2) c), 0)
		  FROM evidence_progress p WHERE p.id = 1`, minAge, unsignedScanCheckpoints).Scan(&from, &oldEnoughSize); err != nil || oldEnoughSize <= from {
		return false, wrap(what, err)
	}
	to := min(from+unsignedScan, oldEnoughSize)
	err = w.txAsync(ctx, what, func(tx pgx.Tx) error {
		more = false
		err := tx.QueryRow(ctx, `SELECT FROM evidence_progress WHERE id = 1 AND next = $1 FOR UPDATE SKIP LOCKED`, from).Scan()
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		more = true
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO evidence_wanted (release)
			SELECT d.release FROM log_entries i JOIN decisions d ON d.leaf = i.leaf
			 WHERE i.index >= $1 AND i.index < $2
			   AND NOT EXISTS (SELECT FROM evidence_bundles b WHERE b.release = d.release OFFSET 0)
			 ORDER BY i.index
			ON CONFLICT DO NOTHING`, from, to)
		exec(b, `UPDATE evidence_progress SET next = $1 WHERE id = 1`, to)
		return send(ctx, tx, b)
	})
	return more && err == nil, err
}

func scanUnsigned(row pgx.CollectableRow) (coordinator.Unsigned, error) {
	var u coordinator.Unsigned
	if err := row.Scan(digest{&u.Release}, &u.LogIndex,
		asEnvelope(&u.Opening), asEnvelope(&u.Request), asEnvelope(&u.Decision), asArtifacts(&u.Artifacts)); err != nil {
		return u, fmt.Errorf("release %s: %w", u.Release, err)
	}
	return u, nil
}

// StoreUnsigned stores the evidence bundle of a decision that has no signatures. An
// existing bundle is kept, because it either has signatures or is equal.
func (w *Writer) StoreUnsigned(ctx context.Context, release attest.Digest, bundle []byte) error {
	return w.tx(ctx, "storing the evidence of release "+release.Short(), func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `INSERT INTO evidence_bundles (release, bundle) VALUES ($1::bytea, $2) ON CONFLICT DO NOTHING`, release[:], bundle)
		exec(b, `DELETE FROM evidence_wanted WHERE release = $1`, release[:])
		return send(ctx, tx, b)
	})
}
