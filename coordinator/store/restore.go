package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// reasonWithPause is an SQL expression for the status text of a row of the public view
// releases. If the release is paused because the database was restored from a backup, it
// appends how to resume.
const reasonWithPause = `reason || CASE WHEN EXISTS (SELECT FROM paused_releases p WHERE p.release = releases.id)
	THEN '; after the restore it waits until an admin runs reprosign restore --resume on the coordinator' ELSE '' END`

// lostPageSize is the page size of [Writer.LostAbout]. This many items of the largest size
// fit into one bus message.
const lostPageSize = 4

// Pause prepares a restored database for the next log, which continues the old log under a
// new key. It prevents unfinished requests from getting another attempt, and refuses the
// undecided requests for indexes. serial is that of the policy that begins the next log;
// once this policy is stored, Pause does nothing.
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
		// Include decided but unsigned releases. The signer refuses a decision from the
		// ended log, and the request would then get another attempt.
		exec(b, `
			UPDATE request_progress SET paused = true
			 WHERE open OR request IN (
			       SELECT o.request FROM releases r JOIN openings o ON o.id = r.id
			        WHERE r.state = 'agreed' OR r.state = 'logged' AND r.id IN (SELECT release FROM signing_jobs WHERE state <> 'done'))`)
		// Decided indexes need no update, because the signer refuses them.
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

// LoggedLost returns those of ids that identify a lost item that [Writer.AddLost] has
// stored. Lost items are the decided file names and the withdrawals that were missing from
// a restored backup.
func (w *Writer) LoggedLost(ctx context.Context, ids []attest.Digest) ([]attest.Digest, error) {
	rows, err := w.pool.Query(ctx, `SELECT id FROM lost_items WHERE id = ANY($1)`, column(ids))
	logged, err := collect(rows, err, scanDigest)
	return logged, wrap("looking for what a restore has lost", err)
}

// AddLost stores lost items with the log entry of their statement. It returns
// [coordinator.ErrSuperseded] if policySerial is not the newest policy's, because a newer
// policy may no longer include the statement's author.
func (w *Writer) AddLost(ctx context.Context, lost attest.Lost, policySerial uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "storing what a restore has lost", func(tx pgx.Tx) error {
		// [Writer.Open] takes this lock in shared mode. So a release that is opened
		// concurrently either sees these items, or is visible here.
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		// The lock is already held, so this call only reads the newest serial.
		held, err := holdPolicy(ctx, tx)
		if err != nil {
			return err
		}
		if held.serial != policySerial {
			return coordinator.ErrSuperseded
		}
		stopped, err := lockStoppedBy(ctx, tx, lost.Withdrawals)
		if err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		for _, n := range lost.Names {
			if err := insertLostName(b, n, leaf); err != nil {
				return err
			}
		}
		for _, withdrawal := range lost.Withdrawals {
			if err := insertLostWithdrawal(b, withdrawal, leaf); err != nil {
				return err
			}
		}
		recordListChanges(b, stopped)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicSign, coordinator.TopicEvents)
	})
}

// insertLostName adds a statement to b that stores n. The column files holds the file's
// digest and the key of its version, so that [Writer.LostAbout] finds the item by either.
func insertLostName(b *pgx.Batch, n attest.LostName, leaf int64) error {
	item, err := json.Marshal(attest.Lost{Names: []attest.LostName{n}})
	if err != nil {
		return err
	}
	id := n.ID()
	version := lostnames.VersionKey(n.Suite, n.Source, n.Version)
	exec(b, `INSERT INTO lost_items (id, item, files, leaf) VALUES ($1::bytea, $2, ARRAY[$3::bytea, $4::bytea], $5) ON CONFLICT DO NOTHING`,
		id[:], item, n.SHA256[:], version[:], leaf)
	return nil
}

// LostAbout returns one page of the lost items that relate to subject and that the admins
// have not lifted (canceled), ordered by ID and starting after afterID. subject may be an
// item's ID, a withdrawal's digest or request, a file's SHA-256, or a
// [lostnames.VersionKey]. For the ID or request of a lifted withdrawal, it returns the lost
// names of that withdrawal's files.
func (w *Writer) LostAbout(ctx context.Context, subject, afterID attest.Digest) (attest.Lost, error) {
	// A row whose statement is NULL is a lost name, and files[1] is its SHA-256. The other
	// rows are withdrawals. An item matches in one of four ways:
	//
	//   - subject is its ID, its withdrawal's digest, or its request.
	//   - It is a lost name of a file that a lifted lost withdrawal had covered, and
	//     subject is that withdrawal's ID or request.
	//   - It is a withdrawal that still covers the file subject.
	//   - subject is in its column files, and its withdrawal, if any, is not lifted.
	rows, err := w.pool.Query(ctx, `
		SELECT item FROM lost_items i
		 WHERE id > $2::bytea AND NOT EXISTS (SELECT FROM lifted_lost_items l WHERE l.id = i.id)
		   AND ($1::bytea IN (id, statement, request)
		        OR statement IS NULL AND files[1] IN (
		           SELECT unnest(w.files) FROM lost_items w JOIN lifted_lost_items l ON l.id = w.id
		            WHERE w.statement IS NOT NULL AND $1::bytea IN (w.id, w.request))
		        OR id IN (SELECT withdrawal FROM covered_files WHERE sha256 = $1::bytea)
		        OR $1::bytea = ANY(files) AND NOT EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = i.statement))
		 ORDER BY id LIMIT $3`, subject[:], afterID[:], lostPageSize)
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
