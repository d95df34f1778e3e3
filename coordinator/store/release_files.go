package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// nameFiles stores which files belong to a release request. They stay while it is open,
// and after each opening until the time that the opening gives.
func nameFiles(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	digests, sizes := fileColumns(s.Files)
	b := &pgx.Batch{}
	exec(b, `
		INSERT INTO request_files (request, sha256, size) SELECT $1::bytea, u.* FROM unnest($2::bytea[], $3::bigint[]) u
		ON CONFLICT DO NOTHING`, s.Digest[:], digests, sizes)
	markNamed(b, digests, sizes)
	return send(ctx, tx, b)
}

// EarlierFiles returns the files of the newest request of the same publisher for the same
// release that has these sources among them. They may not be kept any more.
func (w *Writer) EarlierFiles(ctx context.Context, r attest.Request, sources []attest.Source) ([]bus.RepositoryFile, error) {
	digests := make([][]byte, len(sources))
	for i := range sources {
		digests[i] = sources[i].SHA256[:]
	}
	rows, err := w.pool.Query(ctx, `
		SELECT f.sha256, f.size FROM request_files f
		 WHERE f.request = (
		       SELECT q.digest FROM requests q
		        WHERE q.suite = $1 AND q.source = $2 AND q.version = $3 AND q.architecture = $4 AND q.publisher = $5
		          AND NOT EXISTS (SELECT FROM unnest($6::bytea[]) AS s (sha256)
		                           WHERE NOT EXISTS (SELECT FROM request_files n WHERE n.request = q.digest AND n.sha256 = s.sha256))
		        ORDER BY q.stored_at DESC LIMIT 1)`,
		r.Suite, r.Source, r.Version, r.Architecture, r.Publisher, digests)
	files, err := collect(rows, err, scanFile)
	return files, wrap("looking for the files of an earlier request", err)
}
