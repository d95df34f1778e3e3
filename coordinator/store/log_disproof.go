package store

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// KeepDisproof stores a disproof: a signed checkpoint of the log that this database does
// not continue, which proves a fork. note is the checkpoint, and who names the party that
// presented it. It replaces a different checkpoint that was stored earlier.
func (w *Writer) KeepDisproof(ctx context.Context, who string, note []byte) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO log_disproof VALUES (1, $1, $2)
		ON CONFLICT (id) DO UPDATE SET shown_by = $1, note = $2 WHERE log_disproof.note <> $2`, who, note)
	return wrap("storing the checkpoint that proves a fork", err)
}

// Disproof returns the stored checkpoint, and who presented it. note is nil if
// [Writer.KeepDisproof] has stored none.
func (w *Writer) Disproof(ctx context.Context) (who string, note []byte, err error) {
	err = w.pool.QueryRow(ctx, `SELECT shown_by, note FROM log_disproof`).Scan(&who, &note)
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	return who, note, wrap("reading the checkpoint that proves a fork", err)
}
