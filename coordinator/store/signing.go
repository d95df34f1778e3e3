package store

import "context"

// Signing counts the releases whose decisions are logged and that wait for signatures.
func (w *Writer) Signing(ctx context.Context) (n int, err error) {
	err = w.pool.QueryRow(ctx, `SELECT count(DISTINCT release) FROM signing_jobs WHERE state = 'open'`).Scan(&n)
	return n, wrap("counting the releases that wait for signatures", err)
}
