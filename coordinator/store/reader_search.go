package store

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// MatchDigests returns the releases whose id is in the range from first to last. If there
// are none, it returns one row for each public digest in that range of a request that has a
// release, or of a file that belongs to a release or is withdrawn. limit applies to each
// kind of match.
func (r *Reader) MatchDigests(ctx context.Context, first, last attest.Digest, limit int) ([]search.Row, error) {
	found, err := r.queryMatches(ctx, `SELECT 'release', id, id, '', '', '' FROM listing WHERE id BETWEEN $1::bytea AND $2::bytea LIMIT $3`, first[:], last[:], limit)
	if err != nil || len(found) > 0 {
		return found, err
	}
	// If a digest matches in several ways, the lowest rank wins: a request, a file in a
	// logged decision, a withdrawn file, and last a file that was built or published but
	// not agreed on.
	return r.queryMatches(ctx, `
		SELECT DISTINCT ON (digest) kind, release, digest, file, '', '' FROM (
			(SELECT DISTINCT ON (request) 1 AS rank, 'request' AS kind, id::bytea AS release, request::bytea AS digest, '' AS file
			   FROM releases WHERE request BETWEEN $1::bytea AND $2::bytea ORDER BY request, attempt DESC LIMIT $3)
			UNION ALL
			(SELECT DISTINCT ON (sha256) 2, 'file', release, sha256, name
			   FROM artifacts a WHERE sha256 BETWEEN $1::bytea AND $2::bytea ORDER BY sha256, `+bestFirst+` LIMIT $3)
			UNION ALL
			(SELECT DISTINCT ON (sha256) 3, 'file', NULL, sha256, ''
			   FROM file_withdrawals WHERE sha256 BETWEEN $1::bytea AND $2::bytea ORDER BY sha256 LIMIT $3)
			UNION ALL
			(SELECT DISTINCT ON (d.sha256) 4, 'other', d.release, d.sha256, d.name
			   FROM differing_files d JOIN listing l ON l.id = d.release
			  WHERE d.sha256 BETWEEN $1::bytea AND $2::bytea ORDER BY d.sha256, l.opened_at DESC LIMIT $3)
		) found ORDER BY digest, rank`, first[:], last[:], limit)
}

// MatchName returns the newest releases whose source is called name, and those that have a
// package called name. limit applies to each kind of match. An empty version matches all
// versions.
func (r *Reader) MatchName(ctx context.Context, name, version string, limit int) ([]search.Row, error) {
	return r.queryMatches(ctx, `
		(SELECT 'package', release::bytea, NULL::bytea, file, kind, architecture
		   FROM packages WHERE package = $1 AND ($2 = '' OR version = $2) ORDER BY id DESC LIMIT $3)
		UNION ALL
		(SELECT 'source', id, NULL, '', '', ''
		   FROM listing WHERE source = $1 AND ($2 = '' OR version = $2) ORDER BY opened_at DESC, id DESC LIMIT $3)`, name, version, limit)
}

// queryMatches runs a search query, and completes its rows with the details of their
// releases. The query's columns are the kind of match, the release, the matching digest,
// the file name, and the package's kind and architecture. For a decided file, queryMatches
// substitutes the release that determines the file's status.
func (r *Reader) queryMatches(ctx context.Context, sql string, args ...any) ([]search.Row, error) {
	const doing = "searching for releases"
	// Plan the query for each call, because its selectivity depends on the argument values.
	rows, err := r.pool.Query(ctx, sql, append([]any{pgx.QueryExecModeCacheDescribe}, args...)...)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (m search.Row, err error) {
		err = row.Scan(&m.By, digest{&m.Release}, digest{&m.Digest}, &m.File, &m.Package.Kind, &m.Package.Architecture)
		return m, err
	})
	if err != nil || len(found) == 0 {
		return nil, wrap(doing, err)
	}
	for i, m := range found {
		if m.By != bus.MatchedFile || m.Release.IsZero() {
			continue
		}
		if found[i].Release, err = r.decidingRelease(ctx, m.Release, m.Digest); err != nil {
			return nil, wrap(doing, err)
		}
	}
	if err := r.describeMatches(ctx, found); err != nil {
		return nil, wrap(doing, err)
	}
	// Show the state "stolen" for releases that needed a key which was later declared
	// stolen.
	return found, wrap(doing, markStolen(ctx, r, found, func(m *search.Row) (attest.Digest, *bus.State) { return m.Release, &m.State }))
}

// describeMatches fills in the release's details for each match, and sorts the matches
// newest first. It sorts by log order instead of by time, because two attempts can be
// opened in the same second.
func (r *Reader) describeMatches(ctx context.Context, found []search.Row) error {
	ids := make([]attest.Digest, len(found))
	for i, m := range found {
		ids[i] = m.Release
	}
	rows, err := r.pool.Query(ctx, `
		SELECT id, request, suite, source, version, architecture, (SELECT part FROM parts p WHERE p.release = r.id), state, opened_at, policy, embargo_over,
		       state IN ('logged', 'signed') AND EXISTS (SELECT FROM withdrawn_files w WHERE w.release = r.id)
		  FROM releases r WHERE id = ANY($1) ORDER BY (SELECT turn FROM openings_in_turn o WHERE o.id = r.id)`, column(ids))
	described, err := collect(rows, err, scanDescribed)
	// Positions start at 1, so that a match without a release has 0 and sorts last.
	position := map[attest.Digest]int{}
	for i, d := range described {
		position[d.Release] = i + 1
	}
	for i, m := range found {
		if at := position[m.Release]; at > 0 {
			d := described[at-1]
			d.By = m.By
			d.Digest = m.Digest
			d.File = m.File
			d.Package = m.Package
			found[i] = d
		}
	}
	slices.SortStableFunc(found, func(a, b search.Row) int { return position[b.Release] - position[a.Release] })
	return err
}

func scanDescribed(row pgx.CollectableRow) (m search.Row, err error) {
	var withdrawn bool
	err = row.Scan(digest{&m.Release}, digest{&m.Request}, &m.Suite, &m.Source, &m.Version, &m.Architecture, &m.Part, &m.State, timestamp{&m.Opened},
		digest{&m.Policy}, &m.Disclosed, &withdrawn)
	if withdrawn {
		m.State = bus.StateWithdrawn
	}
	return m, err
}
