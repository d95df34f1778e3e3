package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
)

// appendEntries adds entries and their bodies (the signed statements that they refer to) to
// the log's outbox, from which the sequencer later moves them into the Merkle tree. It
// returns their leaf ids in the same order. tx should be the transaction that stores the
// change that the entries describe. If embargoed is not zero, the bodies contain digests of
// that release. This is only recorded: all bodies become public with their entry, so the
// caller must wait until the release's embargo is over.
func appendEntries(ctx context.Context, tx pgx.Tx, entries []coordinator.Entry, embargoed attest.Digest) ([]int64, error) {
	leaves, hashes := make([][]byte, len(entries)), make([][]byte, len(entries))
	for i, e := range entries {
		hash := tlog.RecordHash(e.Leaf)
		leaves[i], hashes[i] = e.Leaf, hash[:]
	}
	rows, err := tx.Query(ctx, `
		WITH leaf AS (INSERT INTO log_leaves (leaf, leaf_hash)
		              SELECT * FROM unnest($1::bytea[], $2::bytea[]) RETURNING id, leaf_hash),
		     pending AS (INSERT INTO log_pending (leaf, leaf_hash) SELECT id, leaf_hash FROM leaf)
		SELECT id, leaf_hash FROM leaf`, leaves, hashes)
	if err != nil {
		return nil, err
	}
	ids := make(map[tlog.Hash][]int64, len(entries)) // ids by leaf hash; equal leaves are interchangeable
	var id int64
	var raw []byte
	if _, err := pgx.ForEachRow(rows, []any{&id, &raw}, func() error {
		ids[tlog.Hash(raw)] = append(ids[tlog.Hash(raw)], id)
		return nil
	}); err != nil {
		return nil, err
	}
	out := make([]int64, len(entries))
	var bodyLeaves []int64
	var digests, bodies [][]byte
	for i, e := range entries {
		unusedIDs := ids[tlog.Hash(hashes[i])]
		if len(unusedIDs) == 0 {
			return nil, fmt.Errorf("log leaf %d of %d got no id", i+1, len(entries))
		}
		out[i], ids[tlog.Hash(hashes[i])] = unusedIDs[0], unusedIDs[1:]
		for d, body := range e.Bodies {
			bodyLeaves = append(bodyLeaves, out[i])
			digests = append(digests, d[:])
			bodies = append(bodies, body)
		}
	}
	_, err = tx.Exec(ctx, `
		INSERT INTO log_bodies (leaf, digest, envelope, release)
		SELECT leaf, digest, envelope, $4::bytea FROM unnest($1::bigint[], $2::bytea[], $3::bytea[]) AS b (leaf, digest, envelope)`,
		bodyLeaves, digests, bodies, nullable(embargoed))
	return out, err
}

// appendEntry is [appendEntries] for one entry.
func appendEntry(ctx context.Context, tx pgx.Tx, e coordinator.Entry, embargoed attest.Digest) (int64, error) {
	ids, err := appendEntries(ctx, tx, []coordinator.Entry{e}, embargoed)
	if err != nil {
		return 0, err
	}
	return ids[0], nil
}

// LogEntries returns the newest checkpoint, and the entries that it covers starting at
// fromIndex. The checkpoint is nil if there is none. The result has at most limit entries,
// and at most maxBytes bytes of leaves and envelopes, unless the first entry alone is
// larger.
func (w *Writer) LogEntries(ctx context.Context, fromIndex int64, limit, maxBytes int) ([]byte, []translog.Entry, error) {
	const what = "reading log entries"
	tree, note, err := w.Checkpoint(ctx)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil, nil, nil
	}
	if err != nil || tree.Size <= fromIndex {
		return note, nil, err
	}
	// The query applies the size limit with a running sum of lengths, before it reads any
	// envelope. A leaf with several bodies is counted once for each.
	rows, err := w.pool.Query(ctx, `
		SELECT index, leaf, digest, envelope
		  FROM (SELECT i.index, l.leaf, b.digest, b.envelope,
		               sum(octet_length(l.leaf) + COALESCE(octet_length(b.envelope), 0)) OVER (ORDER BY i.index) AS bytes
		          FROM log_entries i
		          JOIN log_leaves l ON l.id = i.leaf
		          LEFT JOIN log_bodies b ON b.leaf = i.leaf
		         WHERE i.index >= $1 AND i.index < $2) sized
		 WHERE bytes <= $3 OR index = $1
		 ORDER BY index, digest`, fromIndex, min(fromIndex+int64(limit), tree.Size), maxBytes)
	if err != nil {
		return nil, nil, wrap(what, err)
	}
	var entries []translog.Entry
	var index int64
	var leaf, envelope []byte
	var d attest.Digest
	if _, err := pgx.ForEachRow(rows, []any{&index, &leaf, digest{&d}, &envelope}, func() error {
		if len(entries) == 0 || entries[len(entries)-1].Index != index {
			entries = append(entries, translog.Entry{Index: index, Leaf: leaf})
		}
		if envelope == nil {
			return nil
		}
		e, err := attest.ParseEnvelope(envelope)
		if err != nil {
			return err
		}
		entry := &entries[len(entries)-1]
		// The entry's own statement is stored under its body digest. Other envelopes are
		// stored under the digests by which that statement refers to them.
		if translog.BodyDigest(e) == d {
			entry.Envelope = e
		} else {
			entry.Bodies = append(entry.Bodies, e)
		}
		return nil
	}); err != nil {
		return nil, nil, wrap(what, err)
	}
	return note, entries, nil
}
