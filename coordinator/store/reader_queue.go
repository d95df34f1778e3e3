package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/release/backlog"
)

// Queued returns up to limit requests that match f and wait for their first release. They
// are ordered by architecture, and then by their position in its queue; requests without a
// position come first. If f.Digest is set, that request is returned even if it has ended
// without a release. If f.Ended is set, Queued returns requests that ended without a
// release instead.
func (r *Reader) Queued(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error) {
	if f.Ended {
		return r.endedRequests(ctx, f, limit)
	}
	// The column wanted is true while a request waits to be opened. f.After ($6) is the
	// cursor for paging. If it is zero or no longer queued, the result starts at the
	// beginning.
	//
	// Computing the positions sorts the whole queue, so the query does it once, and only if
	// a request matches. The full join prevents a nested loop over two long lists; the
	// condition on suite then drops the positions of requests that do not match. The query
	// is planned for each call.
	rows, err := r.pool.Query(ctx, `
		WITH found AS MATERIALIZED (
		     SELECT * FROM unopened
		      WHERE (request = $1::bytea OR $1::bytea IS NULL AND wanted) AND ($2 = '' OR starts_with(encode(request, 'hex'), $2))
		        AND $3 IN ('', suite) AND $4 IN ('', source) AND $5 IN ('', version)),
		     places AS MATERIALIZED (SELECT * FROM queue WHERE EXISTS (SELECT FROM found))
		SELECT request, suite, source, version, architecture, publisher, build, stored_at, wanted, withdrawn, paused, reason,
		       COALESCE(position, 0), COALESCE(length, 0)
		  FROM found FULL JOIN places USING (request, architecture)
		 WHERE COALESCE(suite, '') <> ''
		   AND COALESCE((architecture, COALESCE(position, 0)) > (SELECT architecture, position FROM places WHERE request = $6::bytea), true)
		 ORDER BY architecture, COALESCE(position, 0), request LIMIT $7`,
		pgx.QueryExecModeCacheDescribe, nullable(f.Digest), f.Prefix, f.Suite, f.Source, f.Version, nullable(f.After), limit)
	found, err := collect(rows, err, scanUnopened)
	return found, wrap("reading the queue", err)
}

// endedRequests returns up to limit requests that match f and have ended without a release,
// newest first.
func (r *Reader) endedRequests(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT request, suite, source, version, architecture, publisher, build, stored_at, wanted, withdrawn, paused, reason, 0, 0
		  FROM unopened
		 WHERE NOT wanted AND ($1::bytea IS NULL OR request = $1::bytea) AND starts_with(encode(request, 'hex'), $2)
		   AND $3 IN ('', suite) AND $4 IN ('', source) AND $5 IN ('', version)
		   AND COALESCE((stored_at, request) < (SELECT stored_at, request FROM unopened WHERE request = $6::bytea), true)
		 ORDER BY stored_at DESC, request DESC LIMIT $7`,
		pgx.QueryExecModeCacheDescribe, nullable(f.Digest), f.Prefix, f.Suite, f.Source, f.Version, nullable(f.After), limit)
	found, err := collect(rows, err, scanUnopened)
	return found, wrap("reading the requests that were never opened", err)
}

func scanUnopened(row pgx.CollectableRow) (q backlog.Request, err error) {
	err = row.Scan(digest{&q.Digest}, &q.Suite, &q.Source, &q.Version, &q.Architecture, &q.Publisher, &q.Part, timestamp{&q.Stored},
		&q.Waits, &q.Withdrawn, &q.Paused, &q.Ended, &q.Position, &q.Length)
	return q, err
}

// Queues returns a summary of each architecture's queue that is not empty. It ignores
// paused requests.
func (r *Reader) Queues(ctx context.Context) ([]backlog.Summary, error) {
	rows, err := r.pool.Query(ctx, `SELECT architecture, count(*), min(stored_at) FROM unopened WHERE wanted AND NOT paused GROUP BY 1 ORDER BY 1`)
	queues, err := collect(rows, err, func(row pgx.CollectableRow) (s backlog.Summary, err error) {
		err = row.Scan(&s.Architecture, &s.Length, timestamp{&s.Oldest})
		return s, err
	})
	return queues, wrap("measuring the queue", err)
}
