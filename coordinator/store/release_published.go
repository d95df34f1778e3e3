package store

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// publishedRate is a query for the reproducibility rate of the published versions. A
// package's published version is the one that users get (see [pkgstatus.Published]). The
// query returns no row while the table unrated has rows, because the counts are then out of
// date.
const publishedRate = `
	SELECT COALESCE(sum(n) FILTER (WHERE rated = 'reproduced'), 0)::bigint AS reproduced, COALESCE(sum(n), 0)::bigint AS packages
	  FROM published_counts WHERE rated IN ('reproduced', 'not-reproduced', 'publisher-differs', 'failed')
	HAVING NOT EXISTS (SELECT FROM unrated)`

// rankPublished takes up to limit releases from the table unrated, updates the published
// versions of their packages, and returns the number of releases. That table lists the
// releases whose package may have another published version now. Only one replica runs
// rankPublished at a time; the others return 0.
func (w *Writer) rankPublished(ctx context.Context, limit int) (n int, err error) {
	err = w.txAsync(ctx, "finding the published versions of packages", func(tx pgx.Tx) error {
		n = 0
		var locked bool
		if err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtext('reprosign.published'))`).Scan(&locked); err != nil || !locked {
			return err
		}
		rows, err := tx.Query(ctx, `DELETE FROM unrated WHERE ctid = ANY(ARRAY(SELECT ctid FROM unrated LIMIT $1)) RETURNING release`, limit)
		changed, err := collect(rows, err, scanDigest)
		n = len(changed)
		if err != nil || n == 0 {
			return err
		}
		packages, err := loadVersions(ctx, tx, changed)
		if err != nil {
			return err
		}
		published, err := w.findPublished(ctx, tx, packages)
		if err != nil {
			return err
		}
		return writePublished(ctx, tx, packages, published)
	})
	return n, err
}

// findPublished returns the published version of each package, in the same order.
func (w *Writer) findPublished(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) ([]pkgstatus.Published, error) {
	facts, err := loadOffered(ctx, tx, packages)
	if err != nil {
		return nil, err
	}
	// Most packages need only the tries (the releases) of their newest version, so load
	// these in one query. Other versions are loaded on demand.
	newest, err := w.loadTries(ctx, tx, packages)
	if err != nil {
		return nil, err
	}
	published := make([]pkgstatus.Published, len(packages))
	for i, p := range packages {
		facts[i].Versions = p.versions
		facts[i].Order = p.order
		facts[i].Tries = func(version string) ([]pkgstatus.Try, error) {
			if version == p.lastVersion() {
				return newest[i], nil
			}
			earlier := rankedPackage{suite: p.suite, source: p.source, architecture: p.architecture, versions: []string{version}}
			tries, err := w.loadTries(ctx, tx, []*rankedPackage{&earlier})
			if err != nil {
				return nil, err
			}
			return tries[0], nil
		}
		published[i], err = facts[i].Published()
		if err != nil {
			return nil, err
		}
	}
	return published, nil
}

// loadOffered returns, for each of packages in order, the versions that indexes list and
// the previously stored published version.
func loadOffered(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) ([]pkgstatus.Package, error) {
	suites, sources, architectures := packageColumns(packages)
	rows, err := tx.Query(ctx, `
		SELECT ARRAY(SELECT v.version FROM offered_versions v
		              WHERE (v.source, v.suite) = (u.source, u.suite) AND v.architecture IN (u.architecture, 'all', 'any')),
		       EXISTS (SELECT FROM offered_indexes x WHERE x.suite = u.suite),
		       COALESCE(p.version, ''), COALESCE(p.result, ''), p.releases, COALESCE(p.insecure, false)
		  FROM unnest($1::text[], $2::text[], $3::text[]) WITH ORDINALITY AS u (suite, source, architecture, number)
		  LEFT JOIN published_versions p USING (source, suite, architecture)
		 ORDER BY u.number`, suites, sources, architectures)
	return collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Package, error) {
		var p pkgstatus.Package
		var releases [][]byte
		err := row.Scan(&p.Offered, &p.HasIndex, &p.Before.Version, &p.Before.Rating, &releases, &p.Before.Insecure)
		p.Before.Releases = asDigests(releases)
		return p, err
	})
}

func asDigests(values [][]byte) []attest.Digest {
	var digests []attest.Digest
	for _, value := range values {
		digests = append(digests, attest.Digest(value))
	}
	return digests
}

// writePublished stores the published version of each package, and adds the rate to its
// history if [publishedRate] yields a new one. For each suite in which something changed,
// it records a change of one release, which tells readers that their cached lists are
// stale.
func writePublished(ctx context.Context, tx pgx.Tx, packages []*rankedPackage, published []pkgstatus.Published) error {
	b := &pgx.Batch{}
	changed := map[string]attest.Digest{}
	for i, p := range packages {
		queuePublished(b, p, published[i]).Query(func(rows pgx.Rows) error {
			if rows.Next() {
				changed[p.suite] = p.changed
			}
			return nil
		})
	}
	recordRate(b, "published_history", publishedRate)
	if err := send(ctx, tx, b); err != nil || len(changed) == 0 {
		return err
	}
	b = &pgx.Batch{}
	recordListChanges(b, slices.Collect(maps.Values(changed)))
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, topicStandings)
}

// queuePublished adds a statement to b that stores v as the published version of p. If v
// has neither a version nor a refused release, the statement deletes the row instead. It
// returns a row if it changes anything.
func queuePublished(b *pgx.Batch, p *rankedPackage, v pkgstatus.Published) *pgx.QueuedQuery {
	if v.Version == "" && v.Refused.IsZero() {
		return b.Queue(`DELETE FROM published_versions WHERE (source, suite, architecture) = ($1, $2, $3) RETURNING true`, p.source, p.suite, p.architecture)
	}
	var refused []byte
	if !v.Refused.IsZero() {
		refused = v.Refused[:]
	}
	// The row refers to v.Releases[0], the worst of the releases that determine the rating.
	// A withdrawn version has none, so its row refers to the version's last release.
	return b.Queue(`
		INSERT INTO published_versions AS p (source, suite, architecture, version, result, releases, insecure, refused, refused_because, release, opened_at)
		SELECT $1, $2, $3, $4, $5, COALESCE($6::bytea[], '{}'), $7, $8::bytea, $9, l.id, l.opened_at
		  FROM (SELECT) one
		  LEFT JOIN LATERAL (
		       SELECT id, opened_at FROM listing
		        WHERE (source, suite, architecture, version) = ($1, $2, $3, $4) AND (id = ($6::bytea[])[1] OR $5 = 'withdrawn')
		        ORDER BY opened_at DESC, id DESC LIMIT 1) l ON true
		ON CONFLICT (source, suite, architecture) DO UPDATE
		   SET version = EXCLUDED.version, result = EXCLUDED.result, releases = EXCLUDED.releases, insecure = EXCLUDED.insecure,
		       refused = EXCLUDED.refused, refused_because = EXCLUDED.refused_because, release = EXCLUDED.release, opened_at = EXCLUDED.opened_at
		 WHERE p IS DISTINCT FROM EXCLUDED
		RETURNING true`,
		p.source, p.suite, p.architecture, v.Version, string(v.Rating), column(v.Releases), v.Insecure, refused, string(v.RefusedBecause))
}
