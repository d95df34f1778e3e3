package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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
