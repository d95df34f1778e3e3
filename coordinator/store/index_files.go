package store

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// StorePiece stores one piece of a file that a publisher uploads for a request, such as a
// package list of an index. The call that completes the file verifies its digest; on a
// mismatch it deletes the file and returns wrong as true. StorePiece returns
// [coordinator.ErrQuota] if a new file would exceed the publisher's limits.
//
// The commits are asynchronous. If a crash loses pieces, the index request reports their
// file as missing. Storing a request is a synchronous commit, which also flushes the
// request's files.
func (w *Writer) StorePiece(ctx context.Context, publisher string, p bus.Piece) (wrong bool, err error) {
	file := []any{p.File.SHA256[:], p.File.Size}
	var whole bool
	err = w.txAsync(ctx, "storing a piece of file "+p.File.SHA256.Short(), func(tx pgx.Tx) error {
		err := tx.QueryRow(ctx, `SELECT whole FROM index_files WHERE sha256 = $1 AND size = $2 FOR KEY SHARE`, file...).Scan(&whole)
		if errors.Is(err, pgx.ErrNoRows) {
			err = reserveFile(ctx, tx, publisher, p.File)
		}
		if err != nil || whole {
			return err
		}
		_, err = tx.Exec(ctx, `INSERT INTO index_pieces (sha256, size, number, data) VALUES ($1::bytea, $2, $3, $4) ON CONFLICT DO NOTHING`,
			append(file, p.Number, p.Data)...)
		return err
	})
	if err != nil || whole {
		return false, err
	}
	// Count after the commit, so that if the last pieces arrive concurrently, at least one
	// call sees them all.
	var stored int
	if err := w.pool.QueryRow(ctx, `SELECT count(*) FROM index_pieces WHERE sha256 = $1 AND size = $2`, file...).Scan(&stored); err != nil {
		return false, wrap("counting the pieces of a file", err)
	}
	if stored < p.File.Pieces() {
		return false, nil
	}
	return w.verifyFile(ctx, p.File)
}

// reserveFile creates the row for a new file, or returns [coordinator.ErrQuota] if the
// publisher has no room for it. The column named is true once a request has referenced the
// file. Files that are not named yet have a separate limit.
func reserveFile(ctx context.Context, tx pgx.Tx, publisher string, f bus.RepositoryFile) error {
	// Serialize the publisher's new files, so that the limits are exact.
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "files of "+publisher); err != nil {
		return err
	}
	var unnamed, all int64
	if err := tx.QueryRow(ctx, `
		SELECT COALESCE(sum(size) FILTER (WHERE NOT named), 0)::bigint, COALESCE(sum(size), 0)::bigint FROM index_files WHERE publisher = $1`,
		publisher).Scan(&unnamed, &all); err != nil {
		return err
	}
	if f.Size > coordinator.MaxUnnamedFiles-unnamed || f.Size > coordinator.MaxFiles-all {
		return coordinator.ErrQuota
	}
	_, err := tx.Exec(ctx, `INSERT INTO index_files (sha256, size, publisher) VALUES ($1::bytea, $2, $3) ON CONFLICT DO NOTHING`, f.SHA256[:], f.Size, publisher)
	return err
}

// verifyFile hashes the stored pieces of f, which must be complete. If the digest matches,
// it marks the file as whole. Otherwise it deletes the file and returns wrong as true.
func (w *Writer) verifyFile(ctx context.Context, f bus.RepositoryFile) (wrong bool, err error) {
	err = w.txAsync(ctx, "comparing file "+f.SHA256.Short()+" with its digest", func(tx pgx.Tx) error {
		wrong = false
		var whole bool
		err := tx.QueryRow(ctx, `SELECT whole FROM index_files WHERE sha256 = $1 AND size = $2 FOR NO KEY UPDATE`, f.SHA256[:], f.Size).Scan(&whole)
		if errors.Is(err, pgx.ErrNoRows) { // a concurrent call has verified and deleted it
			wrong = true
			return nil
		}
		if err != nil || whole {
			return err
		}
		rows, err := tx.Query(ctx, `SELECT data FROM index_pieces WHERE sha256 = $1 AND size = $2 ORDER BY number`, f.SHA256[:], f.Size)
		if err != nil {
			return err
		}
		hash := sha256.New()
		var piece pgtype.DriverBytes // valid only until the next row
		if _, err := pgx.ForEachRow(rows, []any{&piece}, func() error { _, err := hash.Write(piece); return err }); err != nil {
			return err
		}
		wrong = attest.Digest(hash.Sum(nil)) != f.SHA256
		if wrong {
			_, err = tx.Exec(ctx, `DELETE FROM index_files WHERE sha256 = $1 AND size = $2`, f.SHA256[:], f.Size)
			return err
		}
		_, err = tx.Exec(ctx, `UPDATE index_files SET whole = true WHERE sha256 = $1 AND size = $2`, f.SHA256[:], f.Size)
		return err
	})
	return wrong, err
}

// Piece returns a piece of a file that a publisher has uploaded, or of an artifact that is
// stored for a comparison. It returns [coordinator.ErrNotFound] if there is no such piece.
func (w *Writer) Piece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	var data []byte
	err := w.pool.QueryRow(ctx, `SELECT data FROM index_pieces WHERE sha256 = $1 AND size = $2 AND number = $3`, p.File.SHA256[:], p.File.Size, p.Number).Scan(&data)
	if errors.Is(err, pgx.ErrNoRows) {
		data, err = w.buildPiece(ctx, p)
	}
	return data, wrap(fmt.Sprintf("reading piece %d of file %s", p.Number, p.File.SHA256.Short()), err)
}

// MissingFiles returns the digests of the given files that are not completely stored.
func (w *Writer) MissingFiles(ctx context.Context, files []bus.RepositoryFile) ([]attest.Digest, error) {
	var missing []attest.Digest
	err := w.txAsync(ctx, "looking for files", func(tx pgx.Tx) (err error) {
		missing, err = missingFiles(ctx, tx, files)
		return err
	})
	return missing, err
}

// missingFiles returns the digests of the files that are not completely stored. It locks
// the other files against deletion until the transaction ends.
func missingFiles(ctx context.Context, tx pgx.Tx, files []bus.RepositoryFile) ([]attest.Digest, error) {
	if len(files) == 0 {
		return nil, nil
	}
	digests, sizes := fileColumns(files)
	rows, err := tx.Query(ctx, `
		SELECT f.sha256, f.size FROM unnest($1::bytea[], $2::bigint[]) AS u (sha256, size)
		  JOIN index_files f ON f.sha256 = u.sha256 AND f.size = u.size
		 WHERE f.whole FOR KEY SHARE OF f`, digests, sizes)
	whole, err := collect(rows, err, scanFile)
	if err != nil {
		return nil, err
	}
	present := make(map[bus.RepositoryFile]bool, len(whole))
	for _, f := range whole {
		present[f] = true
	}
	var missing []attest.Digest
	for _, f := range files {
		if !present[f] {
			missing = append(missing, f.SHA256)
		}
	}
	return missing, nil
}

// fileColumns returns the digests and sizes of files as parallel arrays for unnest.
func fileColumns(files []bus.RepositoryFile) (digests [][]byte, sizes []int64) {
	for i := range files {
		digests, sizes = append(digests, files[i].SHA256[:]), append(sizes, files[i].Size)
	}
	return digests, sizes
}

func scanFile(row pgx.CollectableRow) (f bus.RepositoryFile, err error) {
	err = row.Scan(digest{&f.SHA256}, &f.Size)
	return f, err
}

// markNamed adds a statement to b that marks files as referenced by a request.
// [Writer.DropFiles] deletes such a file without a grace period once no request references
// it.
func markNamed(b *pgx.Batch, digests [][]byte, sizes []int64) {
	exec(b, `
		UPDATE index_files f SET named = true FROM unnest($1::bytea[], $2::bigint[]) AS u (sha256, size)
		 WHERE f.sha256 = u.sha256 AND f.size = u.size AND NOT f.named`, digests, sizes)
}

// ReleaseIndexFiles drops the request's references to all files except those in needed.
// [Writer.DropFiles] later deletes the unreferenced files.
func (w *Writer) ReleaseIndexFiles(ctx context.Context, request attest.Digest, needed []bus.RepositoryFile) error {
	digests, _ := fileColumns(needed)
	return w.txAsync(ctx, "releasing the packages of a signed index", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `DELETE FROM index_request_files WHERE request = $1 AND sha256 <> ALL($2::bytea[])`, request[:], digests)
		return err
	})
}

// DropFiles deletes uploaded files that no request references. A file that was never
// referenced is kept for [coordinator.UnnamedFilesStay].
func (w *Writer) DropFiles(ctx context.Context) error {
	const unneeded = `
		       NOT EXISTS (SELECT FROM index_request_files n WHERE n.sha256 = f.sha256 AND n.size = f.size OFFSET 0)
		   AND NOT EXISTS (SELECT FROM request_files n WHERE n.sha256 = f.sha256 AND n.size = f.size OFFSET 0)`
	return w.txAsync(ctx, "removing unused files", func(tx pgx.Tx) error {
		// First drop the expired references of release requests that are no longer open.
		if _, err := tx.Exec(ctx, `
			DELETE FROM request_files n USING request_progress p
			 WHERE n.until <= `+asOf+` AND p.request = n.request AND NOT p.open`); err != nil {
			return err
		}
		rows, err := tx.Query(ctx, `
			SELECT sha256, size FROM index_files f
			 WHERE (named OR stored_at < now() - $1::interval) AND `+unneeded+` FOR UPDATE SKIP LOCKED`, coordinator.UnnamedFilesStay)
		files, err := collect(rows, err, scanFile)
		if err != nil || len(files) == 0 {
			return err
		}
		// The locks prevent new references. Check again in a new statement, which sees the
		// references that were committed before the locks were taken.
		digests, sizes := fileColumns(files)
		_, err = tx.Exec(ctx, `
			DELETE FROM index_files f USING unnest($1::bytea[], $2::bigint[]) AS u (sha256, size)
			 WHERE f.sha256 = u.sha256 AND f.size = u.size AND `+unneeded, digests, sizes)
		return err
	})
}
