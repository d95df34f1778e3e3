package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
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

// VotesOf returns, for each log index in entries, the decision at that index and the votes
// that it lists. A result is empty unless the published log has a decision about a release
// at that index, because the votes must stay secret until then.
func (w *Writer) VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT b.envelope, ARRAY(SELECT s.payload FROM statements s WHERE s.release = d.release)
		  FROM unnest($1::bigint[]) WITH ORDINALITY AS u (index, position)
		  LEFT JOIN log_entries i ON i.index = u.index AND i.index < (SELECT max(size) FROM log_checkpoints)
		  LEFT JOIN decisions d ON d.leaf = i.leaf
		  LEFT JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		 ORDER BY u.position`, entries)
	found, err := collect(rows, err, scanDecidedVotes)
	return found, wrap("reading the votes of decisions", err)
}

func scanDecidedVotes(row pgx.CollectableRow) (bus.DecidedVotes, error) {
	var decision *attest.Envelope
	var statements [][]byte
	if err := row.Scan(asEnvelope(&decision).orNull(), &statements); err != nil || decision == nil {
		return bus.DecidedVotes{}, err
	}
	d, err := attest.ParseDecision(decision.Payload)
	if err != nil {
		return bus.DecidedVotes{}, err
	}
	isLeftOut := func(payload []byte) bool { return !slices.Contains(d.Votes, attest.SHA256(payload)) }
	return bus.DecidedVotes{Decision: decision.Payload, Votes: slices.DeleteFunc(statements, isLeftOut)}, nil
}

// integratorLock is the key of an advisory lock that lets a replica of the coordinator skip
// [Writer.Integrate] instead of waiting for the log's state row. It is an optimization: the
// row lock provides correctness. The value is "reprolog" in ASCII.
const integratorLock = 0x72657072_6f6c6f67

// hashSize is the size of a node hash in a tile.
const hashSize = 32

// Integrate moves up to limit leaves from the outbox, the table log_pending, into the
// Merkle tree, and returns their number. grow computes the new tree. Integrate returns 0 if
// another replica is integrating.
func (w *Writer) Integrate(ctx context.Context, limit int, grow coordinator.Grow) (int, error) {
	n := 0
	err := w.tx(ctx, "integrating log entries", func(tx pgx.Tx) error {
		n = 0
		var locked bool
		if err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock($1)`, int64(integratorLock)).Scan(&locked); err != nil || !locked {
			return err
		}
		var old coordinator.Tree
		if err := tx.QueryRow(ctx, `SELECT size, root FROM log_state WHERE id = 1 FOR UPDATE`).
			Scan(&old.Size, digest{(*attest.Digest)(&old.Root)}); err != nil {
			return err
		}
		ids, leaves, err := readPending(ctx, tx, limit)
		if err != nil || len(ids) == 0 {
			return err
		}
		tree, tiles, err := grow(old, leaves, func(want []tlog.Tile) ([][]byte, error) { return readTiles(ctx, tx, want) })
		if err != nil {
			return err
		}
		if tree.Size != old.Size+int64(len(leaves)) {
			return fmt.Errorf("tree of size %d grew by %d leaves to %d", old.Size, len(leaves), tree.Size)
		}
		n = len(ids)
		return writeTree(ctx, tx, old, tree, ids, tiles)
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// readPending returns the ids and hashes of up to limit leaves in the outbox, in the order
// of their ids.
func readPending(ctx context.Context, tx pgx.Tx, limit int) ([]int64, []tlog.Hash, error) {
	rows, err := tx.Query(ctx, `SELECT leaf, leaf_hash FROM log_pending ORDER BY leaf LIMIT $1`, limit)
	var leaves []tlog.Hash
	ids, err := collect(rows, err, func(row pgx.CollectableRow) (int64, error) {
		var id int64
		var h attest.Digest
		err := row.Scan(&id, digest{&h})
		leaves = append(leaves, tlog.Hash(h))
		return id, err
	})
	return ids, leaves, err
}

// writeTree stores the growth from old to tree: it moves the leaves ids from the outbox to
// the log, and writes the changed tiles and the new root.
func writeTree(ctx context.Context, tx pgx.Tx, old, tree coordinator.Tree, ids []int64, tiles []coordinator.Tile) error {
	levels := make([]int16, len(tiles))
	numbers := make([]int64, len(tiles))
	data := make([][]byte, len(tiles))
	for i, t := range tiles {
		levels[i] = int16(t.Level)
		numbers[i] = t.N
		data[i] = t.Data
	}
	b := &pgx.Batch{}
	// Delete by an array of keys. With stale table statistics, a subquery takes a second
	// for every thousand rows.
	exec(b, `DELETE FROM log_pending WHERE leaf = ANY($1)`, ids)
	exec(b, `
		INSERT INTO log_entries (index, leaf) SELECT $2::bigint + u.position - 1, u.leaf
		  FROM unnest($1::bigint[]) WITH ORDINALITY AS u (leaf, position)`, ids, old.Size)
	exec(b, `
		INSERT INTO log_tiles AS t (level, n, data) SELECT * FROM unnest($1::smallint[], $2::bigint[], $3::bytea[])
		ON CONFLICT (level, n) DO UPDATE SET data = excluded.data WHERE octet_length(excluded.data) > octet_length(t.data)`,
		levels, numbers, data)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	tag, err := tx.Exec(ctx, `UPDATE log_state SET size = $1, root = $2 WHERE id = 1 AND size = $3 AND root = $4`,
		tree.Size, tree.Root[:], old.Size, old.Root[:])
	if err != nil {
		return err
	}
	if tag.RowsAffected() != 1 {
		return fmt.Errorf("log of size %d was extended by another process: %w", old.Size, coordinator.ErrUnavailable)
	}
	return nil
}

// Committed returns the log's current tree, and reports whether a checkpoint of its size is
// stored. A failover cannot lose the returned tree.
func (w *Writer) Committed(ctx context.Context) (tree coordinator.Tree, published bool, err error) {
	err = w.txConfirmed(ctx, "reading the log's state", func(tx pgx.Tx) (bool, error) {
		err := tx.QueryRow(ctx, `
			SELECT s.size, s.root, EXISTS (SELECT FROM log_checkpoints c WHERE c.size = s.size) FROM log_state s WHERE s.id = 1`).
			Scan(&tree.Size, digest{(*attest.Digest)(&tree.Root)}, &published)
		// Wait for the standbys only if the tree is not published, because a published tree
		// was replicated before it was signed.
		return !published, err
	})
	return tree, published, err
}

// Tiles returns the data of the tiles in want, in the same order. A result may be wider
// than requested. The error wraps [coordinator.ErrNotFound] if a tile is missing or too
// narrow.
func (w *Writer) Tiles(ctx context.Context, want []tlog.Tile) ([][]byte, error) {
	tiles, err := readTiles(ctx, w.pool, want)
	return tiles, wrap("reading log tiles", err)
}

func readTiles(ctx context.Context, q querier, want []tlog.Tile) ([][]byte, error) {
	if len(want) == 0 {
		return nil, nil
	}
	type key struct{ level, n int64 }
	levels, numbers := make([]int16, len(want)), make([]int64, len(want))
	for i, t := range want {
		if t.L < 0 || t.L > math.MaxInt8 {
			return nil, fmt.Errorf("tile of level %d", t.L)
		}
		levels[i], numbers[i] = int16(t.L), t.N
	}
	rows, err := q.Query(ctx, `
		SELECT t.level, t.n, t.data FROM log_tiles t
		  JOIN unnest($1::smallint[], $2::bigint[]) AS u (level, n) ON t.level = u.level AND t.n = u.n`, levels, numbers)
	if err != nil {
		return nil, err
	}
	found := map[key][]byte{}
	for rows.Next() {
		var k key
		var data []byte
		if err := rows.Scan(&k.level, &k.n, &data); err != nil {
			rows.Close()
			return nil, err
		}
		found[k] = data
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	out := make([][]byte, len(want))
	for i, t := range want {
		out[i] = found[key{int64(t.L), t.N}]
		if len(out[i]) < t.W*hashSize {
			return nil, fmt.Errorf("%w: tile %d of level %d has %d hashes, expected %d", coordinator.ErrNotFound, t.N, t.L, len(out[i])/hashSize, t.W)
		}
	}
	return out, nil
}

// BeginWitnessRound lets one caller in each interval contact the witnesses. It returns 0 to
// that caller, and the remaining time to all others.
func (w *Writer) BeginWitnessRound(ctx context.Context, interval time.Duration) (time.Duration, error) {
	const what = "checking the time since the last checkpoint"
	// Begin a round if the last one is more than an interval ago. Also begin one if the
	// last round is far in the future, which means that the clock was set back.
	begun, err := w.pool.Exec(ctx, `
		INSERT INTO witness_round AS r VALUES (1, now())
		ON CONFLICT (id) DO UPDATE SET begun = now() WHERE r.begun NOT BETWEEN now() - $1::interval AND now() + $1::interval`, interval)
	if err != nil || begun.RowsAffected() == 1 {
		return 0, wrap(what, err)
	}
	var wait time.Duration
	err = w.pool.QueryRow(ctx, `SELECT begun + $1::interval - now() FROM witness_round`, interval).Scan(&wait)
	// The wait must be positive, because 0 would permit a round.
	return max(wait, time.Millisecond), wrap(what, err)
}

// PauseWitness records that a witness wants no requests for the duration pause. key is its
// verifier key.
func (w *Writer) PauseWitness(ctx context.Context, key string, pause time.Duration) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO witness_pauses VALUES ($1, now() + $2::interval)
		ON CONFLICT (witness) DO UPDATE SET until = excluded.until`, key, pause)
	return wrap("storing the pause of a witness", err)
}

// WitnessPauses returns the remaining time of each current pause that [Writer.PauseWitness]
// has stored, by verifier key.
func (w *Writer) WitnessPauses(ctx context.Context) (map[string]time.Duration, error) {
	var key string
	var left time.Duration
	pauses := map[string]time.Duration{}
	rows, _ := w.pool.Query(ctx, `SELECT witness, until - now() FROM witness_pauses WHERE until > now()`) // rows has the error
	_, err := pgx.ForEachRow(rows, []any{&key, &left}, func() error {
		pauses[key] = left
		return nil
	})
	return pauses, wrap("reading the pauses of witnesses", err)
}

// Publish stores note, the signed checkpoint of tree. In the same transaction, it moves the
// decided releases that the checkpoint newly covers from the state agreed to the state
// logged, and creates their signing jobs.
func (w *Writer) Publish(ctx context.Context, tree coordinator.Tree, note []byte) error {
	return w.publish(ctx, tree, note, nil, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			SELECT r.id FROM log_entries i JOIN decisions d ON d.leaf = i.leaf JOIN releases r ON r.id = d.release
			 WHERE `+newlyPublished+` AND r.state = 'agreed' ORDER BY r.id FOR NO KEY UPDATE OF r`, tree.Size)
		logged, err := collect(rows, err, scanDigest)
		if err != nil {
			return err
		}
		return markLogged(ctx, tx, logged)
	})
}

// PublishSeen is like [Writer.Publish] for a checkpoint that witnesses have cosigned. It
// checks each newly covered decision about a release in the state agreed with seen.Confirm.
// If Confirm returns [policy.ErrTooLate], the release expires instead of becoming logged.
// Any other error of Confirm aborts the publication.
func (w *Writer) PublishSeen(ctx context.Context, tree coordinator.Tree, note []byte, seen coordinator.Seen) error {
	at := seen.At.Time()
	return w.publish(ctx, tree, note, &at, func(tx pgx.Tx) error {
		decided, err := lockDecided(ctx, tx, tree.Size)
		if err != nil || len(decided) == 0 {
			return err
		}
		ids := make([]attest.Digest, len(decided))
		for i, d := range decided {
			ids[i] = d.release
		}
		cases, err := loadCases(ctx, tx, ids)
		if err != nil {
			return err
		}
		var logged []attest.Digest
		var late transitions
		for i, k := range cases {
			err := seen.Confirm(k, decided[i].decision, policy.Seen{Opening: decided[i].opened, Decision: seen.At})
			switch {
			case err == nil:
				logged = append(logged, k.Release)
			case errors.Is(err, policy.ErrTooLate):
				late = append(late, move{release: k.Release, Transition: coordinator.Transition{
					State: bus.StateExpired, Reason: err.Error(), ReasonCode: policy.ReasonCode{Kind: policy.ReasonOther}, Retry: true,
				}})
			default:
				return fmt.Errorf("confirming the decision on %s: %w", k.Release, err)
			}
		}
		if err := late.apply(ctx, tx); err != nil {
			return err
		}
		return markLogged(ctx, tx, logged)
	})
}

// newlyPublished is the SQL condition that a checkpoint of size $1 is the first to cover
// the log entry i. Earlier entries were processed when their own checkpoint was stored.
const newlyPublished = `i.index < $1 AND i.index >= (SELECT COALESCE(max(c.size), 0) FROM log_checkpoints c WHERE c.size < $1)`

// publish stores the checkpoint note and calls onStored in the same transaction. seen is
// the witnesses' time, or nil. If the same checkpoint is already stored, publish does
// nothing. It returns [coordinator.ErrForked] if tree is larger than the log, if it has the
// log's size but another root, or if another checkpoint of its size is stored.
func (w *Writer) publish(ctx context.Context, tree coordinator.Tree, note []byte, seen *time.Time, onStored func(pgx.Tx) error) error {
	return w.tx(ctx, fmt.Sprintf("storing the checkpoint of size %d", tree.Size), func(tx pgx.Tx) error {
		var state coordinator.Tree
		if err := tx.QueryRow(ctx, `SELECT size, root FROM log_state WHERE id = 1`).
			Scan(&state.Size, digest{(*attest.Digest)(&state.Root)}); err != nil {
			return err
		}
		if state.Size < tree.Size || state.Size == tree.Size && state.Root != tree.Root {
			return fmt.Errorf("%w: the log has size %d, and no such tree was ever committed", coordinator.ErrForked, state.Size)
		}
		tag, err := tx.Exec(ctx, `INSERT INTO log_checkpoints (size, root, note, seen_at) VALUES ($1, $2::bytea, $3, $4) ON CONFLICT DO NOTHING`,
			tree.Size, tree.Root[:], note, seen)
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return checkSameCheckpoint(ctx, tx, tree, note)
		}
		if err := onStored(tx); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicLog)
	})
}

// checkSameCheckpoint returns [coordinator.ErrForked] unless the stored checkpoint of
// tree's size has the same text as note. It ignores the signatures, because the witnesses
// may have cosigned the checkpoint for two replicas at different times.
func checkSameCheckpoint(ctx context.Context, tx pgx.Tx, tree coordinator.Tree, note []byte) error {
	var stored []byte
	if err := tx.QueryRow(ctx, `SELECT note FROM log_checkpoints WHERE size = $1`, tree.Size).Scan(&stored); err != nil {
		return err
	}
	// In a signed note, an empty line separates the text from the signatures.
	withoutSignatures := func(note []byte) []byte { return note[:bytes.LastIndex(note, []byte("\n\n"))+1] }
	if !bytes.Equal(withoutSignatures(stored), withoutSignatures(note)) {
		return fmt.Errorf("%w: another checkpoint of this size is stored", coordinator.ErrForked)
	}
	return nil
}

// decided is a release whose decision is in the tree, but not yet under a published
// checkpoint.
type decided struct {
	release  attest.Digest
	decision attest.Decision
	opened   attest.Time // time of the first cosigned checkpoint over its opening; zero if none
}

// lockDecided locks the releases in the state agreed whose decisions a checkpoint of the
// given size newly covers, in the order of their ids, and returns them.
func lockDecided(ctx context.Context, tx pgx.Tx, size int64) ([]decided, error) {
	rows, err := tx.Query(ctx, `
		SELECT r.id, v.envelope,
		       (SELECT c.seen_at FROM log_checkpoints c WHERE c.size > b.index AND c.seen_at IS NOT NULL ORDER BY c.size LIMIT 1)
		  FROM log_entries i
		  JOIN decisions d ON d.leaf = i.leaf
		  JOIN log_bodies v ON v.digest = d.body AND v.leaf = d.leaf
		  JOIN releases r ON r.id = d.release
		  JOIN openings o ON o.id = r.id
		  JOIN log_entries b ON b.leaf = o.leaf
		 WHERE `+newlyPublished+` AND r.state = 'agreed' ORDER BY r.id FOR NO KEY UPDATE OF r`, size)
	return collect(rows, err, func(row pgx.CollectableRow) (decided, error) {
		var d decided
		if err := row.Scan(digest{&d.release}, asPayload(&d.decision, attest.ParseDecision), timestamp{&d.opened}); err != nil {
			return d, fmt.Errorf("decision on %s: %w", d.release, err)
		}
		return d, nil
	})
}

// markLogged moves the releases ids to the state logged, and creates a signing job for each
// certificate of their decisions. The caller has locked the releases.
func markLogged(ctx context.Context, tx pgx.Tx, ids []attest.Digest) error {
	if len(ids) == 0 {
		return nil
	}
	b := &pgx.Batch{}
	exec(b, `
		UPDATE releases r SET state = 'logged', logged_at = now(),
		       reason = CASE WHEN d.certificates = '{}' THEN 'no certificate of the suite signs it' ELSE 'its signature is being made' END
		  FROM decisions d WHERE d.release = r.id AND r.id = ANY($1)`, column(ids))
	exec(b, `INSERT INTO signing_jobs (release, certificate) SELECT DISTINCT release, unnest(certificates) FROM decisions WHERE release = ANY($1)`, column(ids))
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicSign)
}

// Await sets reason as the status text of every decided release that is waiting for a
// checkpoint. It skips releases that another transaction has locked.
func (w *Writer) Await(ctx context.Context, reason string) error {
	return w.txAsync(ctx, "storing why decisions are waiting", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `
			UPDATE releases SET reason = $1
			 WHERE id IN (SELECT r.id
			                FROM (SELECT leaf FROM log_pending
			                      UNION ALL
			                      SELECT leaf FROM log_entries WHERE index >= (SELECT COALESCE(max(size), 0) FROM log_checkpoints)) i
			                JOIN decisions d ON d.leaf = i.leaf
			                JOIN releases r ON r.id = d.release
			               WHERE r.state = 'agreed' AND r.reason <> $1 ORDER BY r.id FOR NO KEY UPDATE OF r SKIP LOCKED)`,
			attest.CleanReason(reason))
		return err
	})
}

// Renew stores note, the checkpoint of the given size with new cosignatures from the time
// at. Only one renewal is kept. It is replaced by one of a larger size, or of the same size
// and a later time.
func (w *Writer) Renew(ctx context.Context, size int64, note []byte, at attest.Time) error {
	return w.tx(ctx, fmt.Sprintf("renewing the checkpoint of size %d", size), func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `
			INSERT INTO log_renewal AS r (id, size, note, seen_at) VALUES (1, $1, $2, $3)
			ON CONFLICT (id) DO UPDATE SET size = excluded.size, note = excluded.note, seen_at = excluded.seen_at
			 WHERE (excluded.size, excluded.seen_at) > (r.size, r.seen_at)`, size, note, at.Time()); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicLog)
	})
}

// Checkpoint returns the newest stored checkpoint, with its latest cosignatures. It returns
// [coordinator.ErrNotFound] if there is none.
func (w *Writer) Checkpoint(ctx context.Context) (tree coordinator.Tree, note []byte, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT c.size, c.root, COALESCE(n.note, c.note)
		  FROM log_checkpoints c LEFT JOIN log_renewal n ON n.size = c.size ORDER BY c.size DESC LIMIT 1`).
		Scan(&tree.Size, digest{(*attest.Digest)(&tree.Root)}, &note)
	return tree, note, wrap("reading the newest checkpoint", err)
}

// Covering returns the smallest stored checkpoint that covers the entry at index, with its
// original cosignatures. If cosignedOnly is true, it considers only checkpoints that
// witnesses had cosigned when they were stored.
func (w *Writer) Covering(ctx context.Context, index int64, cosignedOnly bool) (tree coordinator.Tree, note []byte, err error) {
	query := `SELECT size, root, note FROM log_checkpoints WHERE size > $1 ORDER BY size LIMIT 1`
	if cosignedOnly {
		query = `SELECT size, root, note FROM log_checkpoints WHERE size > $1 AND seen_at IS NOT NULL ORDER BY size LIMIT 1`
	}
	err = w.pool.QueryRow(ctx, query, index).Scan(&tree.Size, digest{(*attest.Digest)(&tree.Root)}, &note)
	return tree, note, wrap(fmt.Sprintf("reading the checkpoint that covers entry %d", index), err)
}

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
