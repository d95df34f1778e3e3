package store

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// The methods in this file collect the material that explains why builds failed or differ.
// For one release, they are used in this order:
//
//  1. Unexplained selects the release, and WantFiles records which files are wanted.
//  2. WantedFrom assigns files to a rebuilder. StoreBuildPiece stores its
//     upload, or NoteMissingFile records that it cannot upload a file.
//  3. Once two files that differ are stored, ClaimComparison leases their comparison to a
//     rebuilder, which runs diffoscope on them.
//  4. FinishComparison records the outcome. The comparison's text is one more file, and
//     arrives through StoreBuildPiece.

const (
	// uploadTimeout is the SQL interval after which a file that has not arrived is
	// requested from another rebuilder.
	uploadTimeout = `interval '1 hour'`
	// maxWantedFiles limits the files that one call requests from a rebuilder.
	maxWantedFiles = 1000
)

// Unexplained returns those of releases for which logs and files should be collected from
// the rebuilders, to explain why builds failed or differ. Builds may differ from each other
// or from the publisher's claim (the digests that it expects). The column views has the
// verdict on each rebuilder's build.
//
// It omits releases under embargo, whose digests are still secret, and releases for which
// [Writer.WantFiles] has covered all statements. A call by an older coordinator, which did
// not know all kinds of files, does not count (all_kinds is false).
func (w *Writer) Unexplained(ctx context.Context, releases []attest.Digest) ([]coordinator.Explanation, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT q.release, s.number
		  FROM (SELECT DISTINCT unnest($1::bytea[])) AS q (release)
		  JOIN embargoes e ON e.release = q.release AND e.over
		  JOIN releases r ON r.id = q.release
		 CROSS JOIN LATERAL (
		       SELECT count(*) AS number, count(DISTINCT set_digest) AS sets, bool_or(outcome <> 'built') AS failed
		         FROM statements WHERE release = q.release) s
		  LEFT JOIN explained_releases x ON x.release = q.release
		 WHERE (s.sets > 1 OR s.failed OR 'differs' = ANY(r.views)) AND (s.number > COALESCE(x.statements, 0) OR NOT x.all_kinds)`, column(releases))
	found, err := collect(rows, err, func(row pgx.CollectableRow) (x coordinator.Explanation, err error) {
		err = row.Scan(digest{&x.Release}, &x.Statements)
		return x, err
	})
	return found, wrap("looking for builds that differ", err)
}

// WantFiles records the logs, files and comparisons in x as wanted, so that rebuilders
// upload them to explain why builds differ. It skips uploads that would take the release
// above maxPerRelease bytes. If the files of all releases then exceed maxTotal bytes, it
// deletes the oldest. It does nothing while the release is under embargo.
//
// Each file is a row of build_files, and its content arrives in pieces, the rows of
// build_pieces. The column whole means that the content is complete, and dropped means that
// it was deleted to make room.
func (w *Writer) WantFiles(ctx context.Context, x coordinator.Explanation, maxPerRelease, maxTotal int64) error {
	return w.txAsync(ctx, "storing which files to request for release "+x.Release.Short(), func(tx pgx.Tx) error {
		// This row's lock also serializes concurrent calls for the release.
		noted, err := tx.Exec(ctx, `
			INSERT INTO explained_releases AS x (release, statements, all_kinds) SELECT release, $2, true FROM embargoes WHERE release = $1 AND over
			    ON CONFLICT (release) DO UPDATE SET statements = GREATEST(x.statements, excluded.statements), all_kinds = true`, x.Release[:], x.Statements)
		if err != nil || noted.RowsAffected() == 0 {
			return err
		}
		room := maxPerRelease
		if err := tx.QueryRow(ctx, `SELECT $2::bigint - COALESCE(sum(`+reservedSize+`), 0)::bigint FROM build_files WHERE release = $1`,
			x.Release[:], maxPerRelease).Scan(&room); err != nil {
			return err
		}
		if err := storePackages(ctx, tx, x, &room); err != nil {
			return err
		}
		for _, f := range x.Logs {
			if _, err := wantFile(ctx, tx, f, &room); err != nil {
				return err
			}
		}
		for _, p := range x.Pairs {
			if err := wantPair(ctx, tx, p, &room); err != nil {
				return err
			}
		}
		if err := makeClaimable(ctx, tx, x.Release); err != nil {
			return err
		}
		return dropOldest(ctx, tx, maxTotal)
	})
}

// reservedSize is an SQL expression for the size of a row of build_files, or for its
// maximum size if the size is unknown.
var reservedSize = fmt.Sprintf(`COALESCE(size, CASE kind WHEN 'log' THEN %d ELSE %d END)`, bus.MaxBuildLog, bus.MaxBuildInfo)

// storePackages stores the package list of the build environment as a build file, and
// subtracts its size from *room. It does nothing if the list is empty or was stored before,
// even if it has been dropped since.
func storePackages(ctx context.Context, tx pgx.Tx, x coordinator.Explanation, room *int64) error {
	if len(x.Packages) == 0 {
		return nil
	}
	var id int64
	sum := sha256.Sum256(x.Packages)
	err := tx.QueryRow(ctx, `
		INSERT INTO build_files (release, kind, name, sha256, size, builders, whole) VALUES ($1, 'packages', 'packages.txt', $2, $3, '{}', true)
		    ON CONFLICT DO NOTHING RETURNING id`, x.Release[:], sum[:], len(x.Packages)).Scan(&id)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	*room -= int64(len(x.Packages))
	_, err = tx.Exec(ctx, `INSERT INTO build_pieces (file, number, data) SELECT $1, n - 1, data FROM unnest($2::bytea[]) WITH ORDINALITY AS u (data, n)`,
		id, slices.Collect(slices.Chunk(x.Packages, bus.MaxPiece)))
	return err
}

// wantFile records f as wanted, and returns its id. A new file's size is subtracted from
// *room; if it does not fit, wantFile returns 0.
func wantFile(ctx context.Context, tx pgx.Tx, f coordinator.WantedFile, room *int64) (id int64, err error) {
	// If the file is already wanted, update the rebuilders that have it. A .buildinfo is
	// matched by name, because its digest is not known in advance.
	err = tx.QueryRow(ctx, `
		UPDATE build_files SET builders = $5 WHERE release = $1 AND kind = $2 AND name = $3 AND (sha256 = $4 OR kind = 'buildinfo') RETURNING id`,
		f.Release[:], f.Kind, f.Name, f.File.SHA256[:], f.Builders).Scan(&id)
	if !errors.Is(err, pgx.ErrNoRows) {
		return id, err
	}
	size := &f.File.Size
	need := f.File.Size
	empty := f.File.SHA256 == sha256.Sum256(nil) // an empty file needs no upload
	// A size of zero means unknown, unless the file is empty. Store NULL, and reserve the
	// maximum size.
	if need == 0 && !empty {
		size, need = nil, f.Limit()
	}
	if need > *room {
		return 0, nil
	}
	*room -= need
	err = tx.QueryRow(ctx, `INSERT INTO build_files (release, kind, name, sha256, size, builders, whole) VALUES ($1, $2, $3, $4, $5, $6, $7) RETURNING id`,
		f.Release[:], f.Kind, f.Name, f.File.SHA256[:], size, f.Builders, empty).Scan(&id)
	return id, err
}

// wantPair records the comparison p and its two files as wanted, if both files fit into
// *room.
func wantPair(ctx context.Context, tx pgx.Tx, p coordinator.WantedPair, room *int64) error {
	if p.First.File.Size+p.Second.File.Size > *room {
		return nil
	}
	first, err := wantFile(ctx, tx, p.First, room)
	if err != nil {
		return err
	}
	second, err := wantFile(ctx, tx, p.Second, room)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		INSERT INTO comparisons (release, number, first, second)
		SELECT $1::bytea, COALESCE((SELECT max(number) FROM comparisons WHERE release = $1), 0) + 1, $2, $3
		    ON CONFLICT DO NOTHING`, p.First.Release[:], first, second)
	return err
}

// makeClaimable makes the release's new comparisons available to rebuilders once both of
// their files are stored.
func makeClaimable(ctx context.Context, tx pgx.Tx, release attest.Digest) error {
	_, err := tx.Exec(ctx, `
		UPDATE comparisons c SET claimable_at = now()
		  FROM build_files a, build_files b
		 WHERE c.release = $1 AND c.claimable_at IS NULL AND c.tries = 0 AND a.id = c.first AND b.id = c.second AND a.whole AND b.whole`, release[:])
	return err
}

// dropOldest deletes the content of the oldest build files, until the remaining files take
// at most maxTotal bytes.
func dropOldest(ctx context.Context, tx pgx.Tx, maxTotal int64) error {
	rows, err := tx.Query(ctx, `
		WITH kept AS (SELECT id, sum(`+reservedSize+`) OVER (ORDER BY id DESC) AS so_far FROM build_files WHERE NOT dropped)
		UPDATE build_files SET dropped = true, whole = false WHERE id IN (SELECT id FROM kept WHERE so_far > $1) RETURNING id`, maxTotal)
	dropped, err := collect(rows, err, pgx.RowTo[int64])
	if err != nil || len(dropped) == 0 {
		return err
	}
	if _, err := tx.Exec(ctx, `DELETE FROM build_pieces WHERE file = ANY($1)`, dropped); err != nil {
		return err
	}
	return touchListIfComparison(ctx, tx, dropped...)
}

// touchListIfComparison advances the modification time of the dashboard's package list if
// one of files is the text of a comparison that was completed or dropped, because the list
// shows which packages have a comparison. The database's triggers advance that time in the
// same way. Call it last in a transaction, because other transactions wait for the row.
func touchListIfComparison(ctx context.Context, tx pgx.Tx, files ...int64) error {
	_, err := tx.Exec(ctx, `
		UPDATE package_list SET changed_at = GREATEST(date_trunc('second', clock_timestamp()), changed_at + interval '1 second')
		 WHERE EXISTS (SELECT FROM build_files WHERE id = ANY($1) AND kind = 'comparison' AND (whole OR dropped))`, files)
	return err
}

// WantedFrom assigns up to maxWantedFiles missing files to rebuilder, and returns them. The
// column bringer holds the assignee. After uploadTimeout without an uploaded piece, another
// rebuilder can take the file over; a repeated call does not extend that time.
//
// A rebuilder that has reported a file as missing is asked again later, because a mirror
// may be back, or the policy may name a new one. The pause is n² hours, where n counts all
// such reports for that file.
func (w *Writer) WantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, error) {
	kinds := []string{bus.FileLog, bus.FileOutput, bus.FileBuildInfo, bus.FilePublished}
	var wanted []bus.BuildFile
	err := w.txAsync(ctx, "looking for files to request", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			WITH missing AS MATERIALIZED (
			     SELECT f.id FROM build_files f JOIN embargoes e ON e.release = f.release AND e.over
			      WHERE f.release = ANY($2) AND f.kind = ANY($4) AND NOT f.whole AND NOT f.dropped AND $1 = ANY(f.builders)
			        AND (f.bringer IS NULL OR f.bringer = $1 OR f.asked_at < now() - `+uploadTimeout+`)
			        AND (f.bringer = $1 OR $1 <> ALL(f.failed_by) OR f.asked_at < now() - `+uploadTimeout+` * (cardinality(f.failed_by) ^ 2))
			      ORDER BY f.id LIMIT $3 FOR UPDATE OF f SKIP LOCKED)
			UPDATE build_files f SET bringer = $1, asked_at = CASE f.bringer WHEN $1 THEN f.asked_at ELSE now() END
			  FROM missing m WHERE f.id = m.id
			RETURNING f.release, f.kind, f.name, f.sha256, COALESCE(f.size, 0)`, rebuilder, column(releases), maxWantedFiles, kinds)
		wanted, err = collect(rows, err, func(row pgx.CollectableRow) (f bus.BuildFile, err error) {
			err = row.Scan(digest{&f.Release}, &f.Kind, &f.Name, digest{&f.File.SHA256}, &f.File.Size)
			return f, err
		})
		return err
	})
	return wanted, err
}

// NoteMissingFile records why rebuilder cannot upload a file, and ends the assignment. It
// returns [coordinator.ErrNotFound] if the file is not assigned to rebuilder, or is already
// stored.
func (w *Writer) NoteMissingFile(ctx context.Context, rebuilder string, m bus.MissingFile) error {
	f := m.File
	return w.txAsync(ctx, fmt.Sprintf("storing why a file of release %s is missing", f.Release.Short()), func(tx pgx.Tx) error {
		var id int64
		return tx.QueryRow(ctx, `
			UPDATE build_files SET bringer = NULL, asked_at = now(), failed_by = failed_by || $5::text, problem = $6
			 WHERE release = $1 AND kind = $2 AND name = $3 AND sha256 = $4 AND bringer = $5 AND NOT whole
			RETURNING id`, f.Release[:], f.Kind, f.Name, f.File.SHA256[:], rebuilder, m.Reason).Scan(&id)
	})
}

// StoreBuildPiece stores a piece of a file that is assigned to rebuilder, or returns
// [coordinator.ErrNotFound]. After the last piece it verifies the file's digest; on a
// mismatch it deletes the pieces and returns wrong as true. The commit is asynchronous,
// because a file that a crash loses is requested again.
func (w *Writer) StoreBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error) {
	f := p.File
	err = w.txAsync(ctx, fmt.Sprintf("storing a piece of a %s of release %s", f.Kind, f.Release.Short()), func(tx pgx.Tx) error {
		wrong = false
		var id, size int64
		var whole bool
		// If the file's size was unknown, the first piece sets it, and for a .buildinfo
		// also the digest.
		err := tx.QueryRow(ctx, `
			UPDATE build_files SET size = COALESCE(size, $5), sha256 = $4, asked_at = now()
			 WHERE release = $1 AND kind = $2 AND name = $3 AND (sha256 = $4 OR kind = 'buildinfo' AND size IS NULL) AND bringer = $6 AND NOT dropped
			RETURNING id, size, whole`, f.Release[:], f.Kind, f.Name, f.File.SHA256[:], f.File.Size, rebuilder).Scan(&id, &size, &whole)
		if err != nil || whole {
			return err
		}
		if size != f.File.Size {
			// A file of another size is not the assigned file.
			return pgx.ErrNoRows
		}
		if _, err := tx.Exec(ctx, `INSERT INTO build_pieces (file, number, data) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`, id, p.Number, p.Data); err != nil {
			return err
		}
		var stored int
		if err := tx.QueryRow(ctx, `SELECT count(*) FROM build_pieces WHERE file = $1`, id).Scan(&stored); err != nil || stored < f.File.Pieces() {
			return err
		}
		wrong, err = completeFile(ctx, tx, id, f)
		return err
	})
	return wrong, err
}

// completeFile verifies the digest of a file whose pieces are all stored. On a match, it
// marks the file as whole and advances the comparisons that involve it. On a mismatch, it
// deletes the pieces and returns wrong as true.
func completeFile(ctx context.Context, tx pgx.Tx, id int64, f bus.BuildFile) (wrong bool, err error) {
	rows, err := tx.Query(ctx, `SELECT data FROM build_pieces WHERE file = $1 ORDER BY number`, id)
	if err != nil {
		return false, err
	}
	hash := sha256.New()
	var piece pgtype.DriverBytes // valid only until the next row
	if _, err := pgx.ForEachRow(rows, []any{&piece}, func() error { _, err := hash.Write(piece); return err }); err != nil {
		return false, err
	}
	if attest.Digest(hash.Sum(nil)) != f.File.SHA256 {
		if _, err := tx.Exec(ctx, `DELETE FROM build_pieces WHERE file = $1`, id); err != nil {
			return false, err
		}
		// If the size came from the uploader, it may be wrong too.
		_, err := tx.Exec(ctx, `UPDATE build_files SET size = CASE WHEN kind IN ('log', 'buildinfo') THEN NULL ELSE size END WHERE id = $1`, id)
		return true, err
	}
	if _, err := tx.Exec(ctx, `UPDATE build_files SET whole = true WHERE id = $1`, id); err != nil {
		return false, err
	}
	if f.Kind == bus.FileComparison {
		if _, err := tx.Exec(ctx, `UPDATE comparisons SET claimable_at = NULL WHERE release = $1 AND text = $2`, f.Release[:], id); err != nil {
			return false, err
		}
		if err := storeCause(ctx, tx, id, f); err != nil {
			return false, err
		}
		return false, touchListIfComparison(ctx, tx, id)
	}
	return false, makeClaimable(ctx, tx, f.Release)
}

// storeCause derives the likely cause of a difference from the text of a comparison, and
// stores it, so that the dashboard need not read the whole text.
func storeCause(ctx context.Context, tx pgx.Tx, id int64, f bus.BuildFile) error {
	var text []byte
	var published bool
	if err := tx.QueryRow(ctx, `
		SELECT string_agg(data, '' ORDER BY number),
		       EXISTS (SELECT FROM comparisons c JOIN build_files b ON b.id = c.second WHERE c.release = $2 AND c.text = $1 AND b.kind = 'published')
		  FROM build_pieces WHERE file = $1`, id, f.Release[:]).Scan(&text, &published); err != nil {
		return err
	}
	found := builddiff.CauseOf(text, builddiff.CauseOptions{Published: published})
	_, err := tx.Exec(ctx, `UPDATE build_files SET cause = $2, cause_kind = $3 WHERE id = $1`, id, found.Sentence, found.Kind)
	return err
}

// ClaimComparison leases to rebuilder the comparison that has been due longest. It returns
// [coordinator.ErrNotFound] if there is none. A comparison is leased at most three times.
func (w *Writer) ClaimComparison(ctx context.Context, rebuilder string, lease time.Duration) (*bus.Comparison, error) {
	// Record that some rebuilder makes comparisons, so that readers know whether to expect
	// one. The condition limits the writes to one in 30 seconds.
	err := w.txAsync(ctx, "storing that a rebuilder makes comparisons", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `UPDATE comparers SET asked_at = now() WHERE asked_at < now() - interval '30 seconds'`)
		return err
	})
	if err != nil {
		return nil, err
	}
	c := &bus.Comparison{}
	err = w.txAsync(ctx, "looking for a comparison to make", func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, `
			WITH next AS MATERIALIZED (
			     SELECT c.release, c.number, a.name, a.sha256 AS first, a.size AS first_size, b.sha256 AS second, b.size AS second_size
			       FROM comparisons c
			       JOIN build_files a ON a.id = c.first AND a.whole
			       JOIN build_files b ON b.id = c.second AND b.whole
			       JOIN embargoes e ON e.release = c.release AND e.over
			      WHERE c.claimable_at <= `+asOf+` AND c.tries < 3
			      ORDER BY c.claimable_at, c.release, c.number LIMIT 1 FOR UPDATE OF c SKIP LOCKED)
			UPDATE comparisons c SET tries = c.tries + 1, claimable_at = now() + $2::interval, made_by = $1, outcome = NULL, text = NULL
			  FROM next n WHERE c.release = n.release AND c.number = n.number
			RETURNING c.release, c.number, c.tries, n.name, n.first, n.first_size, n.second, n.second_size`, rebuilder, lease).
			Scan(digest{&c.Release}, &c.Number, &c.Try, &c.Name, digest{&c.First.SHA256}, &c.First.Size, digest{&c.Second.SHA256}, &c.Second.Size)
	})
	return c, err
}

// FinishComparison records the outcome of a comparison, and assigns the upload of its text
// to rebuilder. It returns [coordinator.ErrFenced] if rebuilder no longer holds the lease.
func (w *Writer) FinishComparison(ctx context.Context, rebuilder string, r bus.ComparisonResult) error {
	f := r.TextFile()
	return w.txAsync(ctx, fmt.Sprintf("finishing comparison %d of release %s", r.Number, r.Release.Short()), func(tx pgx.Tx) error {
		var number int
		err := tx.QueryRow(ctx, `
			SELECT number FROM comparisons WHERE release = $1 AND number = $2 AND made_by = $3 AND tries = $4 AND claimable_at IS NOT NULL FOR UPDATE`,
			r.Release[:], r.Number, rebuilder, r.Try).Scan(&number)
		if err != nil {
			return fenced(err)
		}
		var textFileID int64
		if err := tx.QueryRow(ctx, `
			INSERT INTO build_files (release, kind, name, sha256, size, builders, bringer, asked_at) VALUES ($1, $2, $3, $4, $5, ARRAY[$6::text], $6, now())
			    ON CONFLICT (release, kind, name, sha256) DO UPDATE SET builders = excluded.builders, bringer = excluded.bringer, asked_at = now()
			RETURNING id`, f.Release[:], f.Kind, f.Name, f.File.SHA256[:], f.File.Size, rebuilder).Scan(&textFileID); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `
			UPDATE comparisons c SET outcome = $3, text = $4, claimable_at = CASE WHEN f.whole THEN NULL ELSE c.claimable_at END
			  FROM build_files f WHERE c.release = $1 AND c.number = $2 AND f.id = $4`, r.Release[:], r.Number, r.Outcome, textFileID)
		if err != nil {
			return err
		}
		return touchListIfComparison(ctx, tx, textFileID) // an earlier try may have uploaded the text
	})
}

// buildPiece returns a piece of a built or published file that is completely stored, if its
// release's embargo is over.
func (w *Writer) buildPiece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	var data []byte
	err := w.pool.QueryRow(ctx, `
		SELECT p.data FROM build_files f
		  JOIN embargoes e ON e.release = f.release AND e.over
		  JOIN build_pieces p ON p.file = f.id AND p.number = $3
		 WHERE f.sha256 = $1 AND f.size = $2 AND f.whole AND f.kind IN ('output', 'published') LIMIT 1`, p.File.SHA256[:], p.File.Size, p.Number).Scan(&data)
	return data, err
}
