package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// anchorScanBatch limits the log entries that one transaction scans for decisions.
const anchorScanBatch = 10_000

// ClaimAnchors leases up to limit logged decisions about releases that have no anchor and
// are due, starting with those that have been due longest. An anchor proves that a decision
// is also included in an external transparency log.
func (w *Writer) ClaimAnchors(ctx context.Context, limit int, lease time.Duration) ([]coordinator.Unanchored, error) {
	if err := w.queueUnanchored(ctx); err != nil {
		return nil, err
	}
	var claimed []coordinator.Unanchored
	err := w.txAsync(ctx, "leasing decisions to anchor", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT release FROM anchors WHERE bundle IS NULL AND claimable_at <= `+asOf+`
			        ORDER BY claimable_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED)
			UPDATE anchors a SET claimable_at = clock_timestamp() + $2, attempts = a.attempts + 1
			  FROM u
			  JOIN decisions d ON d.release = u.release
			  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
			  JOIN log_leaves l ON l.id = d.leaf
			 WHERE a.release = u.release
			RETURNING a.release, b.envelope, l.leaf, a.attempts`, limit, lease)
		claimed, err = collect(rows, err, scanUnanchored)
		return err
	})
	if err != nil {
		return nil, err
	}
	return claimed, nil
}

// queueUnanchored scans the published log from the stored cursor to its end, and queues the
// decisions for anchoring. It skips decisions whose release never became logged, because it
// was withdrawn first or was too late by the witnesses' time.
func (w *Writer) queueUnanchored(ctx context.Context) error {
	for more := true; more; {
		err := w.txAsync(ctx, "scanning the log for decisions", func(tx pgx.Tx) error {
			var from, published int64
			// Lock the cursor first, and read the published size in a separate statement. A
			// replica that waited for the lock must not move the cursor back.
			if err := tx.QueryRow(ctx, `SELECT next FROM anchor_progress WHERE id = 1 FOR UPDATE`).Scan(&from); err != nil {
				return err
			}
			if err := tx.QueryRow(ctx, `SELECT COALESCE(max(size), 0) FROM log_checkpoints`).Scan(&published); err != nil {
				return err
			}
			to := min(from+anchorScanBatch, published)
			more = to < published
			if to <= from {
				return nil
			}
			b := &pgx.Batch{}
			exec(b, `
				INSERT INTO anchors (release)
				SELECT d.release FROM log_entries i JOIN decisions d ON d.leaf = i.leaf JOIN releases r ON r.id = d.release
				 WHERE i.index >= $1 AND i.index < $2 AND r.logged_at IS NOT NULL ORDER BY i.index`, from, to)
			exec(b, `UPDATE anchor_progress SET next = $1 WHERE id = 1`, to)
			return send(ctx, tx, b)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func scanUnanchored(row pgx.CollectableRow) (coordinator.Unanchored, error) {
	var u coordinator.Unanchored
	if err := row.Scan(digest{&u.Release}, asEnvelope(&u.Decision), &u.Leaf, &u.Attempts); err != nil {
		return u, fmt.Errorf("decision on release %s: %w", u.Release, err)
	}
	return u, nil
}

// Anchored stores the anchor a, unless its release already has one.
func (w *Writer) Anchored(ctx context.Context, a coordinator.Anchor) error {
	what := "storing the anchor of release " + a.Release.Short()
	_, err := w.pool.Exec(ctx, `
		UPDATE anchors SET log = $2, index = $3, bundle = $4, anchored_at = now(), claimable_at = NULL, reason = ''
		 WHERE release = $1 AND bundle IS NULL`, a.Release[:], a.Log, a.Index, a.Bundle)
	return wrap(what, err)
}

// RetryAnchor records why anchoring the release's decision failed, and schedules a retry
// after pause.
func (w *Writer) RetryAnchor(ctx context.Context, release attest.Digest, reason string, pause time.Duration) error {
	_, err := w.pool.Exec(ctx, `
		UPDATE anchors SET claimable_at = clock_timestamp() + $2, reason = $3 WHERE release = $1 AND bundle IS NULL`,
		release[:], pause, attest.CleanReason(reason))
	return wrap("ending the lease of the anchor of release "+release.Short(), err)
}

// AnchorsWaiting returns the number of queued decisions that have no anchor yet.
func (w *Writer) AnchorsWaiting(ctx context.Context) (int, error) {
	var n int
	err := w.pool.QueryRow(ctx, `SELECT count(*) FROM anchors WHERE bundle IS NULL`).Scan(&n)
	return n, wrap("counting decisions without an anchor", err)
}

// Anchor returns the anchor of a release's decision, or [coordinator.ErrNotFound] if it has
// none yet.
func (r *Reader) Anchor(ctx context.Context, release attest.Digest) (*coordinator.Anchor, error) {
	a := coordinator.Anchor{Release: release}
	err := r.pool.QueryRow(ctx, `SELECT log, index, bundle, anchored_at FROM anchors WHERE release = $1`, release[:]).
		Scan(&a.Log, &a.Index, &a.Bundle, timestamp{&a.At})
	if err != nil {
		return nil, wrap("reading the anchor of release "+release.Short(), err)
	}
	return &a, nil
}

// RecallAnchors makes the decisions whose anchoring has failed due at once, and resets
// their attempts. The external log may have been replaced or repaired since.
func (w *Writer) RecallAnchors(ctx context.Context) error {
	_, err := w.pool.Exec(ctx, `
		UPDATE anchors SET claimable_at = clock_timestamp(), attempts = 0 WHERE bundle IS NULL AND reason <> ''`)
	return wrap("rescheduling decisions without an anchor", err)
}
