package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// UpdatesAfter returns up to limit updates of releases with a sequence number above
// sequence, oldest first. Updates are kept for a month.
func (r *Reader) UpdatesAfter(ctx context.Context, sequence int64, limit int) ([]coordinator.Update, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT sequence, release, state, at, progress, suite, source, version, architecture,
		       (SELECT policy FROM release_policies p WHERE p.release = u.release)
		  FROM release_updates u WHERE sequence > $1 ORDER BY sequence LIMIT $2`, sequence, limit)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Update, error) {
		var u coordinator.Update
		err := row.Scan(&u.Sequence, digest{&u.Release}, &u.State, timestamp{&u.At}, &u.Progress, &u.Suite, &u.Source, &u.Version, &u.Architecture, digest{&u.Policy})
		return u, err
	})
	return found, wrap("reading updates of releases", err)
}

// LastUpdate returns the sequence number of the newest update, or 0 if there is none.
func (r *Reader) LastUpdate(ctx context.Context) (int64, error) {
	var last int64
	err := r.pool.QueryRow(ctx, `SELECT COALESCE((SELECT sequence FROM release_updates ORDER BY sequence DESC LIMIT 1), 0)`).Scan(&last)
	return last, wrap("reading the newest update of a release", err)
}
