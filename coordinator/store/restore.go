package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// reasonWithPause is the reason of a row of the public view releases, with the way out of a pause.
const reasonWithPause = `reason || CASE WHEN EXISTS (SELECT FROM paused_releases p WHERE p.release = releases.id)
	THEN '; after the restore it waits until an admin runs reprosign restore --resume on the coordinator' ELSE '' END`

// lostAtOnce bounds the result of [Writer.LostAbout]. So many of the largest items fit into a message.
const lostAtOnce = 4

// Pause keeps all unfinished requests from getting another attempt, and refuses the waiting requests
// for indexes. It does nothing once the policy with this serial, which begins the next log, is stored.
func (w *Writer) Pause(ctx context.Context, serial uint64) error {
	return w.tx(ctx, "pausing the releases of a restored backup", func(tx pgx.Tx) error {
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		newest, err := newestPolicy(ctx, tx)
		if err != nil || newest >= serial {
			return err
		}
		b := &pgx.Batch{}
		// A decided release is opened again when the signer refuses the decision of the ended log.
		exec(b, `
			UPDATE request_progress SET paused = true
			 WHERE open OR request IN (
			       SELECT o.request FROM releases r JOIN openings o ON o.id = r.id
			        WHERE r.state = 'agreed' OR r.state = 'logged' AND r.id IN (SELECT release FROM signing_jobs WHERE state <> 'done'))`)
		// The signer refuses a decided index by itself.
		exec(b, `
			WITH refused AS (
			     UPDATE index_progress SET state = 'refused', claimable_at = NULL, reads = false,
			            reason = 'it was requested before a restore; publish the index again'
			      WHERE state = 'waiting' AND decision IS NULL RETURNING request)
			DELETE FROM index_request_files WHERE request IN (SELECT request FROM refused)`)
		return send(ctx, tx, b)
	})
}

// Paused counts the requests whose next attempt waits for an admin.
func (w *Writer) Paused(ctx context.Context) (n int, err error) {
	err = w.pool.QueryRow(ctx, `SELECT count(*) FROM request_progress WHERE wanted AND paused`).Scan(&n)
	return n, wrap("counting the paused releases", err)
}

// LoggedLost returns which of these IDs of lost items are in the log.
func (w *Writer) LoggedLost(ctx context.Context, ids []attest.Digest) ([]attest.Digest, error) {
	rows, err := w.pool.Query(ctx, `SELECT id FROM lost_items WHERE id = ANY($1)`, column(ids))
	logged, err := collect(rows, err, scanDigest)
	return logged, wrap("looking for what a restore has lost", err)
}

// AddLost stores lost items with the log entry of their statement. The error is
// [coordinator.ErrSuperseded] if a policy after this serial is stored, which may lack the author.
func (w *Writer) AddLost(ctx context.Context, lost attest.Lost, policy uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "storing what a restore has lost", func(tx pgx.Tx) error {
		held, err := holdPolicy(ctx, tx)
		if err != nil {
			return err
		}
		if held.serial != policy {
			return coordinator.ErrSuperseded
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		for _, n := range lost.Names {
			if err := insertLost(b, attest.Lost{Names: []attest.LostName{n}}, []attest.Digest{n.SHA256}, leaf); err != nil {
				return err
			}
		}
		for _, withdrawal := range lost.Withdrawals {
			if err := insertLost(b, attest.Lost{Withdrawals: []attest.LostWithdrawal{withdrawal}}, withdrawal.Files, leaf); err != nil {
				return err
			}
		}
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}

func insertLost(b *pgx.Batch, one attest.Lost, files []attest.Digest, leaf int64) error {
	item, err := json.Marshal(one)
	if err != nil {
		return err
	}
	id := one.IDs()[0]
	exec(b, `INSERT INTO lost_items (id, item, files, leaf) VALUES ($1::bytea, $2, COALESCE($3::bytea[], '{}'), $4) ON CONFLICT DO NOTHING`,
		id[:], item, column(files), leaf)
	return nil
}

// LostAbout returns the first lost items that are not lifted, and have this ID or are about this file.
func (w *Writer) LostAbout(ctx context.Context, about attest.Digest) (attest.Lost, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT item FROM lost_items i
		 WHERE (id = $1::bytea OR $1::bytea = ANY(files)) AND NOT EXISTS (SELECT FROM lifted_lost_items l WHERE l.id = i.id)
		 ORDER BY id <> $1::bytea, leaf, id LIMIT $2`, about[:], lostAtOnce)
	items, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil {
		return attest.Lost{}, wrap("looking for what a restore has lost", err)
	}
	var all attest.Lost
	for _, item := range items {
		var one attest.Lost
		if err := json.Unmarshal(item, &one); err != nil {
			return attest.Lost{}, err
		}
		all.Names = append(all.Names, one.Names...)
		all.Withdrawals = append(all.Withdrawals, one.Withdrawals...)
	}
	return all, nil
}

// LiftLost is [Writer.Lift] for an approval that names the IDs of lost items.
func (w *Writer) LiftLost(ctx context.Context, a attest.Approval, policy uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "lifting what a restore has lost", func(tx pgx.Tx) error {
		if err := underNewest(ctx, tx, policy); err != nil {
			return err
		}
		var known, lifted int
		if err := tx.QueryRow(ctx, `
			SELECT count(*), count(l.id) FROM lost_items i LEFT JOIN lifted_lost_items l ON l.id = i.id WHERE i.id = ANY($1)`,
			column(a.Digests)).Scan(&known, &lifted); err != nil {
			return err
		}
		switch {
		case known < len(a.Digests):
			return coordinator.ErrNotFound
		case lifted == known:
			return coordinator.ErrExists
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			INSERT INTO lifted_lost_items (id, leaf) SELECT id, $2 FROM unnest($1::bytea[]) AS u (id) ON CONFLICT DO NOTHING`,
			column(a.Digests), leaf); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}
