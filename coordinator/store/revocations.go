package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// AddRevocations stores binary OpenPGP revocations, unless it has them. It does not verify them.
func (w *Writer) AddRevocations(ctx context.Context, revocations [][]byte) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO revocations (digest, signature)
		SELECT sha256(s), s FROM unnest($1::bytea[]) AS s ORDER BY 1
		ON CONFLICT DO NOTHING`, revocations)
	return wrap("storing revocations", err)
}

// Revocations returns all that [Writer.AddRevocations] has stored.
func (r *Reader) Revocations(ctx context.Context) ([][]byte, error) {
	rows, err := r.pool.Query(ctx, `SELECT signature FROM revocations ORDER BY signature`)
	all, err := collect(rows, err, pgx.RowTo[[]byte])
	return all, wrap("reading revocations", err)
}
