package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/coordinator"
)

// AddRevocations stores binary OpenPGP revocations, and ignores those that are already
// stored. It does not verify them.
func (w *Writer) AddRevocations(ctx context.Context, revocations [][]byte) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO revocations (digest, signature)
		SELECT sha256(s), s FROM unnest($1::bytea[]) AS s ORDER BY 1
		ON CONFLICT DO NOTHING`, revocations)
	return wrap("storing revocations", err)
}

// Revocations returns all stored OpenPGP revocations, in binary form.
func (r *Reader) Revocations(ctx context.Context) ([][]byte, error) {
	rows, err := r.pool.Query(ctx, `SELECT signature FROM revocations ORDER BY signature`)
	all, err := collect(rows, err, pgx.RowTo[[]byte])
	return all, wrap("reading revocations", err)
}

// LogRevocation stores a verified revocation with its certificate and its log entry.
// It returns [coordinator.ErrExists] if the log has that signature for that certificate already.
func (w *Writer) LogRevocation(ctx context.Context, certificate *openpgp.Certificate, signature []byte, entry coordinator.Entry) error {
	fingerprint := certificate.Fingerprint()
	return w.tx(ctx, "logging the revocation of certificate "+fingerprint, func(tx pgx.Tx) error {
		// Several signers and coordinators may submit the same revocation concurrently.
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended('revocations', 0))`); err != nil {
			return err
		}
		var logged bool
		if err := tx.QueryRow(ctx, `
			SELECT EXISTS (SELECT FROM logged_revocations WHERE certificate = $1 AND revocation = sha256($2))`,
			fingerprint, signature).Scan(&logged); err != nil {
			return err
		}
		if logged {
			return coordinator.ErrExists
		}
		// Store the certificate too, because the dashboard serves a revocation only with
		// its certificate. A restored database may lack it, and signers do not send a
		// revoked certificate.
		if _, err := tx.Exec(ctx, `
			INSERT INTO certificates (fingerprint, certificate) VALUES ($1, $2) ON CONFLICT DO NOTHING`,
			fingerprint, certificate.Binary()); err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `INSERT INTO revocations (digest, signature) VALUES (sha256($1), $1) ON CONFLICT DO NOTHING`, signature); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			INSERT INTO logged_revocations (certificate, revocation, leaf) VALUES ($1, sha256($2), $3)`,
			fingerprint, signature, leaf); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}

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
