package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
)

// Statements returns the opening of a release (the coordinator's signed statement that
// starts it), and the rebuilders' signed statements about it, ordered by digest. While the
// release's digests are secret (under embargo), the database view hides the statements, so
// none are returned.
func (r *Reader) Statements(ctx context.Context, release attest.Digest) (opening *attest.Envelope, statements []*attest.Envelope, err error) {
	doing := "reading the statements about release " + release.Short()
	encoded, err := r.queryBytes(ctx, doing, `SELECT envelope FROM openings WHERE id = $1`, release[:])
	if err != nil {
		return nil, nil, err
	}
	if opening, err = attest.ParseEnvelope(encoded); err != nil {
		return nil, nil, wrap(doing, err)
	}
	rows, err := r.pool.Query(ctx, `SELECT payload, keyid, signature FROM statements WHERE release = $1 ORDER BY digest`, release[:])
	statements, err = collect(rows, err, func(row pgx.CollectableRow) (*attest.Envelope, error) {
		e := newStatement()
		err := row.Scan(&e.Payload, &e.Signatures[0].KeyID, &e.Signatures[0].Sig)
		return e, err
	})
	return opening, statements, wrap(doing, err)
}
