package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// OfferedIndexes returns the indexes whose contents [Writer.NoteOffered] has recorded.
func (w *Writer) OfferedIndexes(ctx context.Context) ([]pkgstatus.Index, error) {
	rows, err := w.pool.Query(ctx, `SELECT suite, index, decision FROM offered_indexes`)
	indexes, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Index, error) {
		var x pkgstatus.Index
		err := row.Scan(&x.Suite, &x.Name, digest{&x.Decision})
		return x, err
	})
	return indexes, wrap("reading which indexes are counted", err)
}

// NoteOffered records that the index x offers (lists) files to its users, and replaces its
// earlier contents. From this record the dashboard rates each package, by whether its
// published version was reproduced. suites are the suites whose decisions count for the
// index. NoteOffered records nothing if x is not the last signed version, or is already
// recorded.
func (w *Writer) NoteOffered(ctx context.Context, x pkgstatus.Index, suites []string, files []pkgstatus.OfferedFile) error {
	return w.txAsync(ctx, fmt.Sprintf("noting the versions in index %s of %s", x.Name, x.Suite), func(tx pgx.Tx) error {
		if err := lockOffered(ctx, tx, x.Suite); err != nil {
			return err
		}
		// Check before the insert, to detect the suite's first index.
		if err := rateAgainIfWithoutIndex(ctx, tx, x.Suite); err != nil {
			return err
		}
		// Among the signed versions of an index, the column reads is true only for the
		// last.
		noted, err := tx.Exec(ctx, `
			INSERT INTO offered_indexes AS x (suite, index, decision)
			SELECT suite, index, decision FROM index_progress WHERE (suite, index, decision) = ($1, $2, $3::bytea) AND reads AND state = 'signed'
			ON CONFLICT (suite, index) DO UPDATE SET decision = EXCLUDED.decision WHERE x.decision <> EXCLUDED.decision`, x.Suite, x.Name, x.Decision[:])
		if err != nil || noted.RowsAffected() == 0 {
			return err
		}
		return replaceOffered(ctx, tx, x, suites, files)
	})
}

// ForgetOffered deletes the recorded contents of the index x.
func (w *Writer) ForgetOffered(ctx context.Context, x pkgstatus.Index) error {
	return w.txAsync(ctx, fmt.Sprintf("forgetting the versions in index %s of %s", x.Name, x.Suite), func(tx pgx.Tx) error {
		if err := lockOffered(ctx, tx, x.Suite); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `DELETE FROM offered_indexes WHERE (suite, index) = ($1, $2)`, x.Suite, x.Name); err != nil {
			return err
		}
		// Check after the delete, to detect that the suite's last index is gone.
		if err := rateAgainIfWithoutIndex(ctx, tx, x.Suite); err != nil {
			return err
		}
		return replaceOffered(ctx, tx, x, nil, nil)
	})
}

// lockOffered takes an advisory lock that serializes changes to the recorded contents of a
// suite's indexes.
func lockOffered(ctx context.Context, tx pgx.Tx, suite string) error {
	_, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "offered versions of "+suite)
	return err
}

// rateAgainIfWithoutIndex queues all packages of suite for a new rating if no index of the
// suite is recorded. Recording the first index, or deleting the last, also changes the
// rating of packages that no index lists.
func rateAgainIfWithoutIndex(ctx context.Context, tx pgx.Tx, suite string) error {
	_, err := tx.Exec(ctx, `
		INSERT INTO unrated SELECT release FROM standings WHERE suite = $1 AND NOT EXISTS (SELECT FROM offered_indexes WHERE suite = $1)`, suite)
	return err
}

// replaceOffered updates the recorded versions of the index x to match files. It writes
// only the differences, and queues the affected packages for a new rating.
func replaceOffered(ctx context.Context, tx pgx.Tx, x pkgstatus.Index, suites []string, files []pkgstatus.OfferedFile) error {
	digests := make([]attest.Digest, len(files))
	sources := make([]string, len(files))
	versions := make([]string, len(files))
	architectures := make([]string, len(files))
	for i, f := range files {
		digests[i] = f.SHA256
		sources[i] = f.Source
		versions[i] = f.Version
		architectures[i] = f.Architecture
	}
	// The CTE "now" holds the versions that the index lists: those of the releases that
	// built each file, or else the version from the index. The CTE "before" holds the
	// recorded versions, and "changed" holds the difference between the two.
	//
	// PostgreSQL never runs a full join as a nested loop, so a large index stays fast
	// whatever the planner estimates.
	_, err := tx.Exec(ctx, `
		WITH now AS (
		     SELECT DISTINCT COALESCE(l.suite, $1) AS suite, COALESCE(l.source, u.source) AS source, COALESCE(l.version, u.version) AS version,
		            COALESCE(l.architecture, u.architecture) AS architecture, true AS is_listed
		       FROM unnest($4::bytea[], $5::text[], $6::text[], $7::text[]) AS u (sha256, source, version, architecture)
		       LEFT JOIN LATERAL (SELECT l.suite, l.source, l.version, l.architecture FROM artifacts a JOIN listing l ON l.id = a.release
		                           WHERE a.sha256 = u.sha256 AND a.suite = ANY($3::text[]) OFFSET 0) l ON true),
		before AS (
		     SELECT suite, source, version, architecture, ctid AS row FROM offered_versions WHERE (index_suite, index) = ($1, $2)),
		changed AS (
		     SELECT * FROM now FULL JOIN before USING (suite, source, version, architecture) WHERE is_listed IS NULL OR before.row IS NULL),
		gone AS (
		     DELETE FROM offered_versions WHERE ctid = ANY(ARRAY(SELECT c.row FROM changed c WHERE c.is_listed IS NULL))),
		added AS (
		     INSERT INTO offered_versions (index_suite, index, suite, source, version, architecture)
		     SELECT $1, $2, suite, source, version, architecture FROM changed WHERE is_listed)
		INSERT INTO unrated
		SELECT l.id FROM (SELECT DISTINCT suite, source FROM changed) c
		 CROSS JOIN LATERAL (SELECT DISTINCT ON (architecture) id FROM listing WHERE (source, suite) = (c.source, c.suite)) l`,
		x.Suite, x.Name, suites, column(digests), sources, versions, architectures)
	if err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicEvents) // wakes the loop that rates packages
}
