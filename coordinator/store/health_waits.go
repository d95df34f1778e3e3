package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/service/health"
)

// Waits returns a summary for each processing step in which releases, indexes or approvals
// have waited for at least minWait: their number, and the one that has waited longest. It
// does not cover builds, which may take long, paused requests, or releases whose signing is
// being retried, which [Writer.Unsignable] reports.
func (w *Writer) Waits(ctx context.Context, minWait time.Duration) ([]health.Wait, error) {
	// The CTE lists every waiting item with its step. The main query keeps the oldest item
	// of each step, and looks up the name and reason if that item is a release.
	rows, err := w.pool.Query(ctx, `
		WITH waiting (kind, step, since, release, name, reason) AS (
			SELECT 'release', 'its next attempt', GREATEST(q.stored_at, p.next_at,
			       (SELECT max(r.ended_at) FROM openings o JOIN releases r ON r.id = o.id WHERE o.request = p.request)),
			       NULL::bytea, q.source || ' ' || q.version, ''
			  FROM request_progress p JOIN requests q ON q.digest = p.request WHERE p.wanted AND NOT p.paused
			UNION ALL
			SELECT 'release', 'its votes to be counted', due_at, id, NULL, NULL FROM releases WHERE due_at < now()
			UNION ALL
			SELECT 'release', 'a decision', closed_at, id, NULL, NULL FROM releases WHERE claimable_at IS NOT NULL
			UNION ALL
			SELECT 'release', 'the log', r.decided_at, r.id, NULL, NULL FROM listing l JOIN releases r ON r.id = l.id WHERE l.state = 'agreed'
			UNION ALL
			SELECT 'release', 'signatures', logged_at, id, NULL, NULL FROM releases
			 WHERE id IN (SELECT release FROM signing_jobs WHERE state = 'open' GROUP BY release HAVING max(attempts) <= 1)
			UNION ALL
			SELECT 'index', 'signatures', waits_since, NULL, index || ' of suite ' || suite, reason FROM index_progress WHERE state = 'waiting'
			UNION ALL
			SELECT 'approval', 'a signature', waits_since, NULL, left(encode(approval, 'hex'), 12), reason FROM approval_progress WHERE state = 'waiting')
		SELECT w.kind, w.step, w.count, COALESCE(w.name, r.source || ' ' || r.version), COALESCE(w.reason, r.reason), now() - w.since
		  FROM (SELECT DISTINCT ON (kind, step) *, count(*) OVER (PARTITION BY kind, step)
		          FROM waiting WHERE since <= now() - $1::interval ORDER BY kind, step, since) w
		  LEFT JOIN LATERAL (SELECT source, version, reason FROM public_face.releases WHERE id = w.release LIMIT 1) r ON true`, minWait)
	waits, err := collect(rows, err, pgx.RowToStructByPos[health.Wait])
	return waits, wrap("looking for long waits", err)
}
