package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// Reproductions returns whether each of releases was reproduced, which means that two
// builds agree, and that no later release contradicts them. The builds are those of two
// operators, or an operator's and the publisher's. It omits releases whose decision is not
// public.
func (r *Reader) Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error) {
	const doing = "reading whether releases were reproduced"
	// Planning the view takes far longer than reading it. The subquery hides the array's length
	// from the planner, which would otherwise make a new plan for each short array.
	rows, err := r.pool.Query(ctx, `
		SELECT release, comparison, unclaimed FROM reproductions
		 WHERE release = ANY(ARRAY(SELECT unnest($1::bytea[])))`, column(releases))
	if err != nil {
		return nil, wrap(doing, err)
	}
	all := make(map[attest.Digest]pkgstatus.Compared, len(releases))
	var release attest.Digest
	var c pkgstatus.Compared
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &c.Comparison, &c.Unclaimed}, func() error {
		all[release] = c
		return nil
	})
	return all, wrap(doing, err)
}

// RatedCounts counts all packages by suite, by their current result, and by how they are
// rated for the reproducibility rate. Counts for days on or after since are also split by
// day; earlier ones have a zero Day.
func (r *Reader) RatedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT suite, CASE WHEN day >= $1::date THEN day END, result, rated, signed, insecure, sum(n)::bigint
		  FROM rated_counts GROUP BY 1, 2, 3, 4, 5, 6`, since)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Count, error) {
		var c pkgstatus.Count
		var day *time.Time
		err := row.Scan(&c.Suite, &day, &c.Result, &c.Rated, &c.Signed, &c.Insecure, &c.N)
		if day != nil {
			c.Day = *day
		}
		return c, err
	})
	return found, wrap("counting packages", err)
}

// RateHistory samples the reproducibility rate at evenly spaced times from its first change
// to its last, oldest first. steps is the number of intervals. Each sample is the last
// change up to its time, and a change that several samples share is returned once.
func (r *Reader) RateHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error) {
	return r.rateHistory(ctx, "rate_history", steps)
}

// rateHistory implements [Reader.RateHistory] for the view named history.
func (r *Reader) rateHistory(ctx context.Context, history string, steps int) ([]pkgstatus.Rate, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT DISTINCT h.at, h.reproduced, h.packages
		  FROM (SELECT min(at) AS first, max(at) AS last FROM `+history+`) span
		 CROSS JOIN generate_series(0, $1::int) AS step
		 CROSS JOIN LATERAL (
		       SELECT * FROM `+history+`
		        WHERE at <= span.first + make_interval(secs => extract(epoch FROM span.last - span.first) * step / $1::int)
		        ORDER BY at DESC LIMIT 1) h
		 ORDER BY h.at`, steps)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Rate, error) {
		var rate pkgstatus.Rate
		err := row.Scan(timestamp{&rate.At}, &rate.Reproduced, &rate.Packages)
		return rate, err
	})
	return found, wrap("reading the history of the reproducibility rate", err)
}
