package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// PublishedCounts counts the packages by suite and by the rating of their published
// version, which says whether that version was reproduced. Counts for days on or after
// since are also split by day; earlier ones have a zero Day. A package has no rating if it
// has no published version, but only a release that was refused.
func (r *Reader) PublishedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT suite, CASE WHEN day >= $1::date THEN day END, rated, refused, insecure, sum(n)::bigint
		  FROM published_counts GROUP BY 1, 2, 3, 4, 5`, since)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Count, error) {
		var c pkgstatus.Count
		var day *time.Time
		err := row.Scan(&c.Suite, &day, &c.Rated, &c.Refused, &c.Insecure, &c.N)
		if day != nil {
			c.Day = *day
		}
		return c, err
	})
	return found, wrap("counting published packages", err)
}

// PublishedHistory is like [Reader.RateHistory], but for the reproducibility rate of the
// published versions.
func (r *Reader) PublishedHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error) {
	return r.rateHistory(ctx, "published_history", steps)
}

// PublishedVersions returns up to limit packages with their published versions, ordered by
// source, suite and architecture.
func (r *Reader) PublishedVersions(ctx context.Context, f pkgstatus.PublishedFilter, limit int) ([]pkgstatus.PublishedVersion, error) {
	const doing = "listing the published versions of packages"
	var c conditions
	c.equal([2]string{"suite", f.Suite}, [2]string{"architecture", f.Architecture})
	if len(f.Sources) > 0 {
		c.add("source = ANY($%d)", f.Sources)
	}
	c.args = append(c.args, limit)
	rows, err := r.pool.Query(ctx, fmt.Sprintf(`
		SELECT suite, source, architecture, version, rated, release, releases, insecure, COALESCE((SELECT state FROM listing WHERE id = p.release), ''),
		       refused, refused_because, COALESCE((SELECT version FROM listing WHERE id = p.refused), '')
		  FROM published_versions p%s ORDER BY source, suite, architecture LIMIT $%d`, c.where(), len(c.args)), c.args...)
	type withState struct {
		pkgstatus.PublishedVersion

		state bus.State
	}
	found, err := collect(rows, err, func(row pgx.CollectableRow) (withState, error) {
		var v withState
		var releases [][]byte
		err := row.Scan(&v.Suite, &v.Source, &v.Architecture, &v.Version, &v.Rating, digest{&v.Release}, &releases, &v.Insecure, &v.state,
			digest{&v.Refused.Release}, &v.Refused.Rating, &v.Refused.Version)
		v.Releases = asDigests(releases)
		return v, err
	})
	if err != nil {
		return nil, wrap(doing, err)
	}
	err = markStolen(ctx, r, found, func(v *withState) (attest.Digest, *bus.State) { return v.Release, &v.state })
	versions := make([]pkgstatus.PublishedVersion, len(found))
	for i, v := range found {
		versions[i] = v.PublishedVersion
		versions[i].State = string(v.state)
	}
	return versions, wrap(doing, err)
}
