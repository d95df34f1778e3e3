package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// LateDissent returns up to limit logged or signed releases with dissent that is at most
// maxAge old, most recent first, and the total number of such releases. Dissent is a vote
// for other files than the decided ones. It is included whether it arrived after the
// decision, or the policy tolerated it.
func (r *Reader) LateDissent(ctx context.Context, maxAge time.Duration, limit int) (newest []coordinator.LateDissent, count int, err error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release, source, version, architecture, array_agg(rebuilder ORDER BY rebuilder), count(*) OVER ()
		  FROM late_dissent WHERE at > $1
		 GROUP BY release, source, version, architecture
		 ORDER BY max(at) DESC, release LIMIT $2`, time.Now().Add(-maxAge), limit)
	newest, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.LateDissent, error) {
		var d coordinator.LateDissent
		err := row.Scan(digest{&d.Release}, &d.Source, &d.Version, &d.Architecture, &d.Rebuilders, &count)
		return d, err
	})
	return newest, count, wrap("reading dissent", err)
}
