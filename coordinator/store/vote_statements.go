package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Reject stores the coordinator's signed rejections of rebuilders' statements. An element
// without an Envelope has no signed rejection, for example because its sender is not a
// rebuilder, and is stored in the table dead_letters instead. Reject is idempotent.
func (w *Writer) Reject(ctx context.Context, rejected []coordinator.Rejected) error {
	return w.tx(ctx, "storing rejections", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		for _, r := range rejected {
			if r.Envelope == nil {
				exec(b, `
					INSERT INTO dead_letters (digest, subject, code, reason, size)
					VALUES ($1::bytea, $2, $3, $4, $5) ON CONFLICT DO NOTHING`,
					r.Statement[:], r.Subject, string(r.Code), r.Reason, r.Size)
				continue
			}
			encoded, err := r.Envelope.Encode()
			if err != nil {
				return err
			}
			exec(b, `
				INSERT INTO rejections (rebuilder, statement, code, reason, envelope)
				VALUES ($1, $2::bytea, $3, $4, $5) ON CONFLICT DO NOTHING`,
				r.Rebuilder, r.Statement[:], string(r.Code), r.Reason, encoded)
		}
		return send(ctx, tx, b)
	})
}

// Statements returns the dispositions (such as counted or late) of rebuilder's stored
// statements among digests, and the signed rejections of the rejected ones. A statement
// that was first rejected and later accepted appears in both results.
func (w *Writer) Statements(ctx context.Context, rebuilder string, digests []attest.Digest) (map[attest.Digest]coordinator.Disposition, []*attest.Envelope, error) {
	stored := map[attest.Digest]coordinator.Disposition{}
	var rejections []*attest.Envelope
	err := w.txConfirmed(ctx, "reading the status of statements", func(tx pgx.Tx) (bool, error) {
		clear(stored)
		rows, err := tx.Query(ctx, `SELECT digest, disposition FROM statements WHERE digest = ANY($1) AND rebuilder = $2`, column(digests), rebuilder)
		if err != nil {
			return false, err
		}
		var d attest.Digest
		var disposition coordinator.Disposition
		if _, err := pgx.ForEachRow(rows, []any{digest{&d}, &disposition}, func() error {
			stored[d] = disposition
			return nil
		}); err != nil {
			return false, err
		}
		rows, err = tx.Query(ctx, `SELECT envelope FROM rejections WHERE rebuilder = $1 AND statement = ANY($2)`, rebuilder, column(digests))
		rejections, err = collect(rows, err, scanEnvelope)
		return len(stored)+len(rejections) > 0, err
	})
	if err != nil {
		return nil, nil, err
	}
	return stored, rejections, nil
}
