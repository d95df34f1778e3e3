package store

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/jackc/pgx/v5"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
)

// Checkpoint returns the newest signed checkpoint.
func (r *Reader) Checkpoint(ctx context.Context) ([]byte, error) {
	return r.queryBytes(ctx, "reading the newest checkpoint", `SELECT note FROM checkpoints ORDER BY size DESC LIMIT 1`)
}

// Tile returns the tile t in the C2SP tlog-tiles format, with exactly the requested width.
// The data are hashes, or an entry bundle if the level is [translog.EntriesLevel]. The
// error wraps [coordinator.ErrNotFound] if the published log is too short for t.
func (r *Reader) Tile(ctx context.Context, t tlog.Tile) ([]byte, error) {
	if t.L == translog.EntriesLevel {
		return r.entries(ctx, t.N, t.W)
	}
	what := fmt.Sprintf("reading tile %d of level %d", t.N, t.L)
	data, err := r.queryBytes(ctx, what, `SELECT substring(data FOR $3) FROM tiles WHERE level = $1 AND n = $2`, t.L, t.N, t.W*hashSize)
	if err == nil && len(data) != t.W*hashSize {
		return nil, fmt.Errorf("%s: %w: the tile is not that wide yet", what, coordinator.ErrNotFound)
	}
	return data, err
}

// entries returns the entry bundle n: width leaves starting at index n*256, each prefixed
// with its length as a big-endian uint16.
func (r *Reader) entries(ctx context.Context, n int64, width int) ([]byte, error) {
	what := fmt.Sprintf("reading entry bundle %d", n)
	first := n << translog.TileHeight
	rows, err := r.pool.Query(ctx, `SELECT leaf FROM entries WHERE index >= $1 AND index < $2 ORDER BY index`, first, first+int64(width))
	leaves, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil {
		return nil, wrap(what, err)
	}
	if len(leaves) != width {
		return nil, fmt.Errorf("%s: %w: the tile is not that wide yet", what, coordinator.ErrNotFound)
	}
	var bundle []byte
	for _, leaf := range leaves {
		bundle = binary.BigEndian.AppendUint16(bundle, uint16(len(leaf)))
		bundle = append(bundle, leaf...)
	}
	return bundle, nil
}

// Body returns the envelope that the published log refers to by the digest d, as canonical
// JSON. It returns [coordinator.ErrNotFound] if there is none.
func (r *Reader) Body(ctx context.Context, d attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading body "+d.Short(), `SELECT envelope FROM bodies WHERE digest = $1 LIMIT 1`, d[:])
}

// Checkpoints returns the newest published checkpoints, at most limit, newest first.
func (r *Reader) Checkpoints(ctx context.Context, limit int) ([]coordinator.CheckpointView, error) {
	return r.checkpoints(ctx, `SELECT size, note, stored_at FROM checkpoints ORDER BY size DESC LIMIT $1`, limit)
}

// LastOfDays returns, for each of the last days (UTC), the checkpoint that was newest at
// the end of that day. The result starts with today, and omits the days before the first
// checkpoint.
func (r *Reader) LastOfDays(ctx context.Context, days int) ([]coordinator.CheckpointView, error) {
	return r.checkpoints(ctx, `
		SELECT c.size, c.note, c.stored_at
		  FROM generate_series(0, $1::integer - 1) AS ago
		  CROSS JOIN LATERAL (SELECT size, note, stored_at FROM checkpoints
		                       WHERE stored_at < ((now() AT TIME ZONE 'UTC')::date - ago + 1) AT TIME ZONE 'UTC'
		                       ORDER BY stored_at DESC LIMIT 1) c
		 ORDER BY ago`, days)
}

func (r *Reader) checkpoints(ctx context.Context, sql string, args ...any) ([]coordinator.CheckpointView, error) {
	rows, err := r.pool.Query(ctx, sql, args...)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.CheckpointView, error) {
		var c coordinator.CheckpointView
		err := row.Scan(&c.Size, &c.Note, timestamp{&c.At})
		return c, err
	})
	return found, wrap("reading checkpoints", err)
}

// PoliciesAfter returns the published policies that were logged after the entry at index,
// oldest first.
func (r *Reader) PoliciesAfter(ctx context.Context, index int64) ([]coordinator.PolicyEntry, error) {
	rows, err := r.pool.Query(ctx, `SELECT envelope, record, log_index FROM policy_entries WHERE log_index > $1 ORDER BY log_index`, index)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (e coordinator.PolicyEntry, err error) {
		err = row.Scan(asEnvelope(&e.Policy), asEnvelope(&e.Record), &e.LogIndex)
		return e, err
	})
	return found, wrap("reading the log entries of policies", err)
}

// CheckpointsOver returns the first limit checkpoints that cover the entry at index,
// followed by the newest checkpoint that covers it, unless that is among them.
func (r *Reader) CheckpointsOver(ctx context.Context, index int64, limit int) ([]coordinator.CheckpointView, error) {
	return r.checkpoints(ctx, `
		(SELECT size, note, stored_at FROM checkpoints WHERE size > $1 ORDER BY size LIMIT $2)
		UNION
		(SELECT size, note, stored_at FROM checkpoints WHERE size > $1 ORDER BY size DESC LIMIT 1)
		ORDER BY size`, index, limit)
}

// IndexEvidence returns the evidence of a signed index, by the digest of its request.
func (r *Reader) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading the evidence of the index of request "+request.Short(), `SELECT evidence FROM index_evidence WHERE request = $1`, request[:])
}
