package store

import "context"

// ReplaceCertificate is a compare-and-swap: it stores next under fingerprint if the stored
// certificate equals old, or if none is stored. Otherwise it does nothing and returns nil.
// It does not verify next.
func (w *Writer) ReplaceCertificate(ctx context.Context, fingerprint string, old, next []byte) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO certificates AS c (fingerprint, certificate) VALUES ($1, $3)
		ON CONFLICT (fingerprint) DO UPDATE SET certificate = excluded.certificate, stored_at = now()
		 WHERE c.certificate = $2`, fingerprint, old, next)
	return wrap("storing certificate "+fingerprint, err)
}
