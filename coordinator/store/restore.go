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

// lockStoppedBy locks and returns the releases that lost withdrawals affect: the attempts
// at their requests, and the releases that have one of their files. A withdrawal is lost if
// the database was restored from a backup that lacks it.
func lockStoppedBy(ctx context.Context, tx pgx.Tx, withdrawals []attest.LostWithdrawal) ([]attest.Digest, error) {
	var requests, files []attest.Digest
	for _, w := range withdrawals {
		requests = append(requests, w.Request)
		files = append(files, w.Files...)
	}
	rows, err := tx.Query(ctx, `
		WITH attempts AS (SELECT id FROM openings WHERE request = ANY($1)),
		     files AS (SELECT unnest($2::bytea[]) AS sha256 UNION SELECT sha256 FROM artifacts WHERE release IN (SELECT id FROM attempts))
		SELECT id FROM releases
		 WHERE id IN (SELECT id FROM attempts UNION SELECT release FROM artifacts JOIN files USING (sha256))
		 ORDER BY id FOR NO KEY UPDATE`, column(requests), column(files))
	return collect(rows, err, scanDigest)
}

// insertLostWithdrawal adds statements to b that store a lost withdrawal, and withdraw its
// request if that has been opened. Unless w.OnlyRelease is set, they also mark its files as
// withdrawn. Signers would refuse that request and these files anyway.
func insertLostWithdrawal(b *pgx.Batch, w attest.LostWithdrawal, leaf int64) error {
	item, err := json.Marshal(attest.Lost{Withdrawals: []attest.LostWithdrawal{w}})
	if err != nil {
		return err
	}
	id := w.ID()
	var request []byte
	if !w.Request.IsZero() {
		request = w.Request[:]
	}
	exec(b, `
		INSERT INTO lost_items (id, item, files, statement, request, reason, leaf)
		VALUES ($1::bytea, $2, COALESCE($3::bytea[], '{}'), $4::bytea, $5::bytea, $6, $7) ON CONFLICT DO NOTHING`,
		id[:], item, column(w.Files), w.Statement[:], request, lostnames.Reason(w), leaf)
	if !w.OnlyRelease {
		// Some files already have their rows if the coordinator has logged the original
		// withdrawal again.
		exec(b, `
			INSERT INTO withdrawn_files (sha256, withdrawal, role, author)
			SELECT sha256, $1::bytea, $2, $3
			  FROM (SELECT unnest($4::bytea[]) AS sha256
			        UNION SELECT a.sha256 FROM openings o JOIN artifacts a ON a.release = o.id WHERE o.request = $5::bytea
			        EXCEPT SELECT sha256 FROM withdrawn_files WHERE withdrawal = $6::bytea) files
			ON CONFLICT DO NOTHING`, id[:], string(w.Role), w.By, column(w.Files), request, w.Statement[:])
	}
	if request != nil {
		stopRequest(b, w.Request, lostnames.Reason(w))
	}
	return nil
}

// stopIfWithdrawalLost adds statements to b that end a new release at once, if its request
// has a lost withdrawal that the admins have not lifted. That happens, for example, when a
// restore has lost the request too, and the publisher submits it once more.
func stopIfWithdrawalLost(ctx context.Context, tx pgx.Tx, b *pgx.Batch, request attest.Digest) error {
	rows, err := tx.Query(ctx, `
		SELECT reason FROM lost_items i
		 WHERE request = $1 AND NOT EXISTS (SELECT FROM lifted_lost_items l WHERE l.id = i.id) ORDER BY leaf LIMIT 1`, request[:])
	reasons, err := collect(rows, err, pgx.RowTo[string])
	if len(reasons) > 0 {
		stopRequest(b, request, reasons[0])
	}
	return err
}

// stopRequest adds statements to b that withdraw the newest attempt at a request, and the
// earlier attempts that have not failed.
func stopRequest(b *pgx.Batch, request attest.Digest, reason string) {
	exec(b, `UPDATE request_progress SET withdrawn = true, wanted = false, open = false WHERE request = $1 AND attempts > 0`, request[:])
	exec(b, `
		UPDATE releases r
		   SET state = 'withdrawn', reason = $2, ended_at = now(), due_at = NULL, claimable_at = NULL
		  FROM openings o JOIN request_progress p ON p.request = o.request
		 WHERE o.id = r.id AND o.request = $1 AND r.state <> 'withdrawn'
		   AND (o.attempt = p.attempts OR r.state NOT IN ('conflict', 'expired'))`, request[:], attest.CleanReason("withdrawn: "+reason))
	dropWorkOfWithdrawn(b, request)
}
