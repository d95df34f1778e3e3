package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/coordinator"
)

// Catalogue implements [coordinator.Store]. It adds the files of up to limit
// releases whose digests have become public to the catalog, in which the dashboard looks up
// packages by name, and returns the number of releases. describe supplies the rows for a
// release.
//
// Only one replica runs it at a time, so that each package has a single file marked as
// newest. The others return 0.
func (w *Writer) Catalogue(ctx context.Context, limit int, describe func(coordinator.Disclosed) ([]coordinator.Package, []coordinator.DifferingFile)) (n int, err error) {
	err = w.txAsync(ctx, "indexing the files of releases by name", func(tx pgx.Tx) error {
		n = 0
		var locked bool
		if err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtext('reprosign.packages'))`).Scan(&locked); err != nil || !locked {
			return err
		}
		found, err := takeDisclosed(ctx, tx, limit)
		if err != nil || len(found) == 0 {
			return err
		}
		n = len(found)
		var c catalogueRows
		ids := make([]attest.Digest, len(found))
		for i, d := range found {
			packages, differing := describe(*d)
			c.add(d.Release, packages, differing)
			ids[i] = d.Release
		}
		if err := c.write(ctx, tx); err != nil {
			return err
		}
		b := &pgx.Batch{}
		recordListChanges(b, ids)
		return send(ctx, tx, b)
	})
	return n, err
}

// takeDisclosed removes up to limit releases whose embargo is over from the table
// uncatalogued, and returns them with the files that were built.
//
// The removal comes first, so that no vote is missed. A vote that arrives later waits for
// this transaction and then queues its release again. A vote that has arrived but not
// committed holds the row's lock, so its release is left for the next call.
func takeDisclosed(ctx context.Context, tx pgx.Tx, limit int) ([]*coordinator.Disclosed, error) {
	rows, err := tx.Query(ctx, `
		WITH due AS MATERIALIZED (
		       SELECT u.release FROM uncatalogued u JOIN embargoes e ON e.release = u.release AND e.over
			        LIMIT $1 FOR UPDATE OF u SKIP LOCKED),
		     taken AS (DELETE FROM uncatalogued u USING due WHERE u.release = due.release RETURNING u.release)
		SELECT u.release, q.source, q.version, q.architecture, CASE WHEN r.logged_at IS NOT NULL THEN r.agreed_set END, c.files, NOT q.claim_public
		  FROM taken u
		  JOIN releases r ON r.id = u.release
		  JOIN openings o ON o.id = u.release
		  JOIN requests q ON q.digest = o.request
		  LEFT JOIN claims c ON c.request = o.request`, limit)
	byID := map[attest.Digest]*coordinator.Disclosed{}
	found, err := collect(rows, err, func(row pgx.CollectableRow) (*coordinator.Disclosed, error) {
		d := &coordinator.Disclosed{Built: map[attest.Digest]attest.Artifacts{}}
		err := row.Scan(digest{&d.Release}, &d.Source, &d.Version, &d.Architecture, digest{&d.Decided}, asArtifacts(&d.Claimed).orNull(), &d.Blind)
		byID[d.Release] = d
		return d, err
	})
	if err != nil {
		return nil, err
	}
	ids := make([]attest.Digest, len(found))
	for i, d := range found {
		ids[i] = d.Release
	}
	rows, err = tx.Query(ctx, `
		SELECT DISTINCT s.release, s.set_digest, l.list FROM statements s JOIN artifact_sets l ON l.digest = s.set_digest
		 WHERE s.release = ANY($1)`, column(ids))
	if err != nil {
		return nil, err
	}
	var release, set attest.Digest
	var list []byte
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, digest{&set}, &list}, func() error {
		artifacts, err := attest.ParseArtifacts(list)
		if err != nil {
			return fmt.Errorf("artifact set %s: %w", set, err)
		}
		byID[release].Built[set] = artifacts.Files()
		return nil
	})
	return found, err
}

// catalogueRows holds the catalog rows for a batch of releases, as parallel arrays for
// unnest. The first group of fields is for the table packages, and the second for
// differing_files.
type catalogueRows struct {
	releases                                              [][]byte
	files, kinds, names, versions, architectures, results []string
	digests                                               [][]byte

	differingReleases, differingSets, differingDigests [][]byte
	differingNames                                     []string
}

func (c *catalogueRows) add(release attest.Digest, packages []coordinator.Package, differing []coordinator.DifferingFile) {
	for _, p := range packages {
		var sum []byte
		if !p.SHA256.IsZero() {
			sum = p.SHA256[:]
		}
		c.releases = append(c.releases, release[:])
		c.files = append(c.files, p.File)
		c.kinds = append(c.kinds, p.Kind)
		c.names = append(c.names, p.Name)
		c.versions, c.architectures = append(c.versions, p.Version), append(c.architectures, p.Architecture)
		c.results, c.digests = append(c.results, string(p.Result)), append(c.digests, sum)
	}
	for _, f := range differing {
		c.differingReleases, c.differingSets = append(c.differingReleases, release[:]), append(c.differingSets, f.Set[:])
		c.differingNames, c.differingDigests = append(c.differingNames, f.Name), append(c.differingDigests, f.SHA256[:])
	}
}

// write stores the rows. The table packages has one row for each suite and file name,
// normally from the release that was opened last. But a row with the result equal takes
// precedence over other results, whichever release is newer.
func (c *catalogueRows) write(ctx context.Context, tx pgx.Tx) error {
	b := &pgx.Batch{}
	exec(b, `
		INSERT INTO packages AS p (release, suite, source, file, kind, package, version, architecture, result, sha256, opened_at)
		SELECT DISTINCT ON (l.suite, u.file) u.release, l.suite, l.source, u.file, u.kind, u.name, u.version, u.architecture, u.result, u.sha256, l.opened_at
		  FROM unnest($1::bytea[], $2::text[], $3::text[], $4::text[], $5::text[], $6::text[], $7::text[], $8::bytea[])
		           AS u (release, file, kind, name, version, architecture, result, sha256)
		  JOIN listing l ON l.id = u.release
		 ORDER BY l.suite, u.file, u.result = 'equal' DESC, l.opened_at DESC
		ON CONFLICT (suite, file) DO UPDATE
		   SET release = EXCLUDED.release, source = EXCLUDED.source, version = EXCLUDED.version, architecture = EXCLUDED.architecture,
		       result = EXCLUDED.result, sha256 = EXCLUDED.sha256, opened_at = EXCLUDED.opened_at
		 WHERE (EXCLUDED.result = 'equal' OR p.result <> 'equal')
		   AND (EXCLUDED.opened_at >= p.opened_at OR p.result <> 'equal' AND EXCLUDED.result = 'equal')`,
		c.releases, c.files, c.kinds, c.names, c.versions, c.architectures, c.results, c.digests)
	exec(b, `
		INSERT INTO differing_files (release, set_digest, name, sha256)
		SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::text[], $4::bytea[]) ON CONFLICT DO NOTHING`,
		c.differingReleases, c.differingSets, c.differingNames, c.differingDigests)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return c.markNewest(ctx, tx)
}

// markNewest updates the flag newest for each package in c, so that it marks the highest
// version for each suite and architecture. If two files have the same version, the one
// whose release was opened last wins.
func (c *catalogueRows) markNewest(ctx context.Context, tx pgx.Tx) error {
	rows, err := tx.Query(ctx, `
		SELECT p.id, p.suite, p.package, p.architecture, p.version, p.newest, p.kind
		  FROM (SELECT DISTINCT l.suite, u.name, u.architecture
		          FROM unnest($1::bytea[], $2::text[], $3::text[]) AS u (release, name, architecture) JOIN listing l ON l.id = u.release) k
		  JOIN packages p ON p.suite = k.suite AND p.package = k.name AND p.architecture = k.architecture
		 ORDER BY p.opened_at, p.id`, c.releases, c.names, c.architectures)
	if err != nil {
		return err
	}
	type candidate struct {
		id      int32
		version string
	}
	newest := map[[3]string]candidate{}
	marked := map[int32]bool{}
	var p candidate
	var key [3]string
	var wasNewest bool
	var kind string
	if _, err := pgx.ForEachRow(rows, []any{&p.id, &key[0], &key[1], &key[2], &p.version, &wasNewest, &kind}, func() error {
		compare := packaging.CompareVersions
		switch kind {
		case packaging.Pacman:
			compare = packaging.ComparePacmanVersions
		case packaging.RPM:
			compare = packaging.CompareRPMVersions
		}
		if best, ok := newest[key]; !ok || compare(p.version, best.version) >= 0 {
			newest[key] = p
		}
		if wasNewest {
			marked[p.id] = true
		}
		return nil
	}); err != nil {
		return err
	}
	// Flip the flag of the rows that gain it, and of those that lose it.
	var changed []int32
	for _, p := range newest {
		if !marked[p.id] {
			changed = append(changed, p.id)
		}
		delete(marked, p.id)
	}
	changed = slices.AppendSeq(changed, maps.Keys(marked))
	_, err = tx.Exec(ctx, `UPDATE packages SET newest = NOT newest WHERE id = ANY($1)`, changed)
	return err
}

// recordListChanges adds statements to b that record a change to the lists of releases when
// no state has changed. Otherwise a reader that caches a list until the next change would
// miss it. The statements take the same lock as the trigger for published events. Other
// transactions wait for that lock, so run them last in a transaction.
func recordListChanges(b *pgx.Batch, releases []attest.Digest) {
	exec(b, `SELECT pg_advisory_xact_lock(hashtext('reprosign.release_changes'))`)
	exec(b, `INSERT INTO release_changes (release, state, at, progress) SELECT id, state, now(), true FROM listing WHERE id = ANY($1)`, column(releases))
}

// TidyLists implements [coordinator.Store]. It compacts the counts of releases,
// and deletes the recorded changes that are older than retention. It always keeps the
// newest change, so that the highest sequence number never decreases.
func (w *Writer) TidyLists(ctx context.Context, retention time.Duration) error {
	return w.txAsync(ctx, "adding up the counts of releases", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		// Fold the pending deltas into the counts. Insert in key order, so that two
		// replicas cannot deadlock.
		exec(b, `
			WITH gone AS (DELETE FROM release_count_changes RETURNING suite, day, state, change)
			INSERT INTO release_counts AS c (suite, day, state, n)
			SELECT suite, day, state, sum(change) FROM gone GROUP BY suite, day, state HAVING sum(change) <> 0 ORDER BY suite, day, state
			ON CONFLICT (suite, day, state) DO UPDATE SET n = c.n + EXCLUDED.n`)
		// The table replaced_counts counts the undecided releases that a later release of
		// the same build has replaced. Compact it once it averages more than two rows for
		// each suite and state.
		exec(b, `
			WITH gone AS (DELETE FROM replaced_counts WHERE (SELECT count(*) > 2 * count(DISTINCT (suite, state)) FROM replaced_counts) RETURNING suite, state, n)
			INSERT INTO replaced_counts (suite, state, n) SELECT suite, state, sum(n) FROM gone GROUP BY suite, state HAVING sum(n) <> 0`)
		exec(b, `
			DELETE FROM release_changes
			 WHERE at < now() - $1::interval AND sequence < (SELECT max(sequence) FROM release_changes)`, retention)
		return send(ctx, tx, b)
	})
}
