package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// Signing counts the releases whose decisions are logged and that wait for signatures.
func (w *Writer) Signing(ctx context.Context) (n int, err error) {
	err = w.pool.QueryRow(ctx, `SELECT count(DISTINCT release) FROM signing_jobs WHERE state = 'open'`).Scan(&n)
	return n, wrap("counting the releases that wait for signatures", err)
}

// Unsignable describes at most limit logged releases that need a person, the oldest first: their
// signatures still fail after a minute, or they were refused in the last week and not requested again.
func (w *Writer) Unsignable(ctx context.Context, limit int) (coordinator.Stuck, error) {
	var stuck coordinator.Stuck
	rows, err := w.pool.Query(ctx, `
		SELECT l.id, l.suite, l.source, l.version, l.architecture, r.state, r.reason, count(*) OVER ()
		  FROM (SELECT release FROM signing_jobs WHERE state = 'open' AND attempts > 1
		        UNION
		        SELECT id FROM releases WHERE state = 'expired' AND logged_at IS NOT NULL AND ended_at > now() - interval '7 days') u
		  JOIN releases r ON r.id = u.release
		  JOIN listing l ON l.id = u.release
		 WHERE CASE r.state WHEN 'logged' THEN r.logged_at < now() - interval '1 minute' ELSE NOT l.followed END
		 ORDER BY r.logged_at LIMIT $1`, limit)
	stuck.Releases, err = collect(rows, err, func(row pgx.CollectableRow) (r coordinator.StuckRelease, err error) {
		err = row.Scan(digest{&r.Release}, &r.Suite, &r.Source, &r.Version, &r.Architecture, &r.State, &r.Why, &stuck.Count)
		return r, err
	})
	return stuck, wrap("looking for releases that cannot be signed", err)
}
