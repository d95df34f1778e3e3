package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

var _ coordinator.ProofReader = (*Reader)(nil)

// PoliciesAfter returns the published policies that were logged after an entry, oldest first.
func (r *Reader) PoliciesAfter(ctx context.Context, index int64) ([]coordinator.PolicyEntry, error) {
	rows, err := r.pool.Query(ctx, `SELECT envelope, record, log_index FROM policy_entries WHERE log_index > $1 ORDER BY log_index`, index)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (e coordinator.PolicyEntry, err error) {
		err = row.Scan(asEnvelope(&e.Policy), asEnvelope(&e.Record), &e.LogIndex)
		return e, err
	})
	return found, wrap("reading the log entries of policies", err)
}

// CheckpointsOver returns the first checkpoints that cover an entry, at most limit, and then the newest one.
func (r *Reader) CheckpointsOver(ctx context.Context, index int64, limit int) ([]coordinator.CheckpointView, error) {
	return r.checkpoints(ctx, `
		(SELECT size, note, stored_at FROM checkpoints WHERE size > $1 ORDER BY size LIMIT $2)
		UNION
		(SELECT size, note, stored_at FROM checkpoints WHERE size > $1 ORDER BY size DESC LIMIT 1)
		ORDER BY size`, index, limit)
}

// IndexEvidence returns the evidence of a signed index, by the digest of its request.
func (r *Reader) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error) {
	return r.bytes(ctx, "reading the evidence of the index of request "+request.Short(), `SELECT evidence FROM index_evidence WHERE request = $1`, request[:])
}
