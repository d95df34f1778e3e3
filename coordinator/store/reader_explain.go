package store

import (
	"context"
	"io"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// Builds returns one statement of each rebuilder that has reported on a release, preferably
// its vote, ordered by rebuilder. It returns none while the release is under embargo, the
// time during which its digests are secret.
func (r *Reader) Builds(ctx context.Context, release attest.Digest) ([]coordinator.BuildView, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT v.rebuilder, v.operator, v.class, v.statement, b.payload, l.sha256, l.size
		  FROM votes v
		  JOIN builds b ON b.release = v.release AND b.digest = v.statement
		  LEFT JOIN logs l ON l.release = v.release AND l.rebuilder = v.rebuilder
		 WHERE v.release = $1 ORDER BY v.rebuilder`, release[:])
	found, err := collect(rows, err, func(row pgx.CollectableRow) (b coordinator.BuildView, err error) {
		var payload []byte
		var log bus.LogOf
		var size *int64
		if err := row.Scan(&b.Rebuilder, &b.Operator, &b.View, digest{&b.Statement}, &payload, digest{&log.SHA256}, &size); err != nil {
			return b, err
		}
		if b.Rebuild, err = attest.ParseRebuild(payload); err != nil {
			return b, err
		}
		// Offer the stored build log only if it is the one that the statement names.
		if size != nil && log.SHA256 == b.Rebuild.Log {
			log.Size = *size
			b.Log = &log
		}
		return b, nil
	})
	return found, wrap("reading the builds of release "+release.Short(), err)
}

// BuildLog returns the end of a rebuilder's build log.
func (r *Reader) BuildLog(ctx context.Context, release attest.Digest, rebuilder string) ([]byte, error) {
	return r.queryBytes(ctx, "reading a build log of release "+release.Short(),
		`SELECT text FROM logs WHERE release = $1 AND rebuilder = $2`, release[:], rebuilder)
}

// Comparisons returns the diffoscope comparisons of a release, ordered by number.
func (r *Reader) Comparisons(ctx context.Context, release attest.Digest) ([]coordinator.ComparisonView, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT c.number, name, first, second, COALESCE(made_by, ''), COALESCE(outcome, ''), size, head, COALESCE(cause, ''), COALESCE(cause_kind, '')
		  FROM comparisons c LEFT JOIN causes x ON x.release = $1 AND x.number = c.number
		 WHERE c.release = $1 ORDER BY c.number`, release[:])
	found, err := collect(rows, err, func(row pgx.CollectableRow) (c coordinator.ComparisonView, err error) {
		err = row.Scan(&c.Number, &c.Name, digest{&c.First}, digest{&c.Second}, &c.MadeBy, &c.Outcome, &c.Size, &c.Head, &c.Cause.Sentence, &c.Cause.Kind)
		if c.Cause.Sentence == "" && c.Size > 0 { // an older coordinator stored no cause
			c.Cause = builddiff.CauseOf(c.Head, builddiff.CauseOptions{Cut: c.Size > int64(len(c.Head))})
		}
		return c, err
	})
	return found, wrap("reading the comparisons of release "+release.Short(), err)
}

// Comparison returns the text of a comparison.
func (r *Reader) Comparison(ctx context.Context, release attest.Digest, number int) ([]byte, error) {
	return r.queryBytes(ctx, "reading a comparison of release "+release.Short(),
		`SELECT text FROM comparisons WHERE release = $1 AND number = $2 AND text IS NOT NULL`, release[:], number)
}

const selectBuildFile = `SELECT id, kind, name, sha256, size, whole, public, dropped, requested, problem, failed_by, idle FROM build_files `

func scanBuildFile(row pgx.Row, id *int64) (f coordinator.BuildFileView, err error) {
	err = row.Scan(id, &f.Kind, &f.Name, digest{&f.SHA256}, &f.Size, &f.Stored, &f.Public, &f.Dropped, &f.Requested, &f.Problem, &f.FailedBy, &f.Idle)
	return f, err
}

// Explained returns the state of the files, other than logs and comparisons, that explain
// why a release's builds differ or failed, whether stored or still requested. It returns
// the zero value while the release is under embargo.
func (r *Reader) Explained(ctx context.Context, release attest.Digest) (coordinator.Explained, error) {
	doing := "reading which files explain release " + release.Short()
	rows, err := r.pool.Query(ctx, `SELECT listed, ended, comparing FROM explained WHERE release = $1`, release[:])
	found, err := collect(rows, err, func(row pgx.CollectableRow) (x coordinator.Explained, err error) {
		err = row.Scan(&x.Listed, &x.Ended, &x.Comparing)
		return x, err
	})
	if err != nil || len(found) == 0 {
		return coordinator.Explained{}, wrap(doing, err)
	}
	x := found[0]
	rows, err = r.pool.Query(ctx, selectBuildFile+`WHERE release = $1 ORDER BY id`, release[:])
	x.Files, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.BuildFileView, error) { return scanBuildFile(row, new(int64)) })
	if err != nil {
		return x, wrap(doing, err)
	}
	return x, wrap(doing, r.withholdBuiltFiles(ctx, release, x.Files))
}

// withholdBuiltFiles clears Public for the built files among files, unless the request of
// release is in the log and only measures packages that users already get. The database
// view offers them for every public claim. But the claim for a Git tag is public as soon as
// a rebuilder could read CI's files, which does not mean that everybody may.
func (r *Reader) withholdBuiltFiles(ctx context.Context, release attest.Digest, files []coordinator.BuildFileView) error {
	isOffered := func(f coordinator.BuildFileView) bool {
		return f.Public && f.Kind != bus.FileBuildInfo && f.Kind != bus.FilePackages
	}
	if !slices.ContainsFunc(files, isOffered) {
		return nil
	}
	request, err := r.loggedRequest(ctx, release)
	if err != nil || policy.MeasuresPublished(request) {
		return err
	}
	for i, f := range files {
		if isOffered(f) {
			files[i].Public = false
		}
	}
	return nil
}

// loggedRequest returns the request of release, or the zero request if it is not in the log.
func (r *Reader) loggedRequest(ctx context.Context, release attest.Digest) (attest.Request, error) {
	rows, err := r.pool.Query(ctx, `SELECT envelope FROM bodies WHERE digest = (SELECT request FROM releases WHERE id = $1) LIMIT 1`, release[:])
	bodies, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil || len(bodies) == 0 {
		return attest.Request{}, err
	}
	e, err := attest.ParseEnvelope(bodies[0])
	if err != nil {
		return attest.Request{}, err
	}
	return attest.ParseRequest(e.Payload)
}

// OpenBuildFile returns the metadata and content of a completely stored, public build file
// of release. The returned reader queries the database with ctx, and is not safe for
// concurrent use.
func (r *Reader) OpenBuildFile(ctx context.Context, release, sha256 attest.Digest) (coordinator.BuildFileView, io.ReaderAt, error) {
	doing := "reading file " + sha256.Short() + " of release " + release.Short()
	var id int64
	f, err := scanBuildFile(r.pool.QueryRow(ctx, selectBuildFile+`WHERE release = $1 AND sha256 = $2 AND whole AND public ORDER BY id LIMIT 1`, release[:], sha256[:]), &id)
	if err != nil {
		return f, nil, wrap(doing, err)
	}
	files := []coordinator.BuildFileView{f}
	if err := r.withholdBuiltFiles(ctx, release, files); err != nil {
		return f, nil, wrap(doing, err)
	}
	if !files[0].Public {
		return f, nil, wrap(doing, pgx.ErrNoRows)
	}
	return f, io.NewSectionReader(&pieceReader{piece: func(number int64) ([]byte, error) {
		return r.queryBytes(ctx, doing, `SELECT data FROM build_pieces WHERE file = $1 AND number = $2`, id, number)
	}}, 0, f.Size), nil
}

// pieceReader reads a file that is stored in pieces. It holds no connection between two
// pieces, so a slow download does not tie up the pool.
type pieceReader struct {
	piece func(number int64) ([]byte, error)

	number int64 // number of the piece in data
	data   []byte
}

// ReadAt implements [io.ReaderAt].
func (p *pieceReader) ReadAt(to []byte, offset int64) (n int, err error) {
	for n < len(to) {
		number, within := (offset+int64(n))/bus.MaxPiece, (offset+int64(n))%bus.MaxPiece
		if p.data == nil || number != p.number {
			p.number = number
			if p.data, err = p.piece(number); err != nil {
				return n, err
			}
		}
		if within >= int64(len(p.data)) {
			return n, io.EOF
		}
		n += copy(to[n:], p.data[within:])
	}
	return n, nil
}
