package store

import "context"

// ReplaceCertificate stores a certificate unless the stored one differs from old, which is nil if
// there is none. It does not verify it.
func (w *Writer) ReplaceCertificate(ctx context.Context, fingerprint string, old, next []byte) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO certificates AS c (fingerprint, certificate) VALUES ($1, $3)
		ON CONFLICT (fingerprint) DO UPDATE SET certificate = excluded.certificate, stored_at = now()
		 WHERE c.certificate = $2`, fingerprint, old, next)
	return wrap("storing certificate "+fingerprint, err)
}
