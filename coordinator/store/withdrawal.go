package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Withdraw stores the withdrawal of a release with its log entry, and stops that release
// and the later attempts at its request. A withdrawal is a statement of an admin or the
// publisher. It can also cover the release's files, which forbids signing them in other
// releases.
//
// d is the withdrawal's digest. Withdraw returns [coordinator.ErrExists], and logs nothing,
// if the withdrawal would have no new effect; see [hasEffect].
func (w *Writer) Withdraw(ctx context.Context, d attest.Digest, withdrawal attest.Withdrawal, e *attest.Envelope, entry coordinator.Entry) error {
	encoded, err := e.Encode()
	if err != nil {
		return err
	}
	release := withdrawal.Release
	return w.tx(ctx, "withdrawing release "+release.Short(), func(tx pgx.Tx) error {
		// Other releases and approvals can have the same files. Whoever stores their
		// signatures holds the policy lock, and so commits first or sees this withdrawal.
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		var request attest.Digest
		if err := tx.QueryRow(ctx, `SELECT request FROM openings WHERE id = $1`, release[:]).Scan(digest{&request}); err != nil {
			return err
		}
		// Lock the releases before their request. Evaluations lock in the same order.
		if _, err := tx.Exec(ctx, `
			SELECT FROM releases WHERE id IN (SELECT id FROM openings WHERE request = $1) ORDER BY id FOR NO KEY UPDATE`, request[:]); err != nil {
			return err
		}
		effective, err := hasEffect(ctx, tx, d, withdrawal, request)
		if err != nil {
			return err
		}
		if !effective {
			return coordinator.ErrExists
		}
		// This update locks the request, and prevents any further attempt from being
		// opened. Each attempt at a request is a release.
		if _, err := tx.Exec(ctx, `
			UPDATE request_progress SET withdrawn = true, wanted = false, open = false WHERE request = $1`, request[:]); err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		// A trigger on this table records the files that the withdrawal covers.
		exec(b, `INSERT INTO withdrawals (digest, release, reason, envelope, leaf) VALUES ($1::bytea, $2::bytea, $3, $4, $5)`,
			d[:], release[:], withdrawal.Reason, encoded, leaf)
		// Withdraw the named release, and the later attempts that have not failed.
		exec(b, `
			UPDATE releases r
			   SET state = 'withdrawn', reason = $3, ended_at = now(), due_at = NULL, claimable_at = NULL
			  FROM openings o, openings named
			 WHERE o.id = r.id AND named.id = $1 AND o.request = $2 AND r.state <> 'withdrawn'
			   AND (o.id = $1 OR (o.attempt > named.attempt AND r.state NOT IN ('conflict', 'expired')))`,
			release[:], request[:], attest.CleanReason("withdrawn: "+withdrawal.Reason))
		dropWorkOfWithdrawn(b, request)
		recordListChanges(b, []attest.Digest{release}) // the withdrawal may cover new files without changing any state
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		// TopicEvents also wakes the clients that wait for another release with one of
		// these files.
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicSign, coordinator.TopicEvents)
	})
}

// dropWorkOfWithdrawn adds statements to b that cancel the open signing jobs of a request's
// withdrawn releases. They also free the file names that these releases have reserved
// (held), unless a decision has made the reservation permanent (bound).
func dropWorkOfWithdrawn(b *pgx.Batch, request attest.Digest) {
	exec(b, `
		UPDATE signing_jobs j SET state = 'cancelled', claimable_at = NULL, finished_at = now()
		  FROM releases r JOIN openings o ON o.id = r.id
		 WHERE j.release = r.id AND o.request = $1 AND r.state = 'withdrawn' AND j.state = 'open'`, request[:])
	exec(b, `
		UPDATE names SET held = false
		 WHERE held AND NOT bound AND release IN (SELECT r.id FROM releases r JOIN openings o ON o.id = r.id
		                                          WHERE o.request = $1 AND r.state = 'withdrawn')`, request[:])
}

// byAdmin is the condition that an admin has signed the row w of the table withdrawals.
const byAdmin = `convert_from(decode(convert_from(w.envelope, 'UTF8')::jsonb ->> 'payload', 'base64'), 'UTF8')::jsonb #>> '{predicate,role}' = 'admin'`

// hasEffect reports whether the withdrawal w with the digest d needs to be logged. That is
// the case if it is not stored yet, and any of these is true:
//
//   - Its release is not withdrawn yet.
//   - The request has no withdrawal yet, or w is the first by an admin.
//   - It covers a file that no withdrawal by an admin or by the same author covers yet.
//
// A stored withdrawal has no effect even if the admins have lifted (canceled) it, because
// anybody can replay it. After a restore from a backup, a withdrawal may be known only from
// a report that it was lost. It does not count as an earlier withdrawal, because
// repositories need the signed statement.
func hasEffect(ctx context.Context, tx pgx.Tx, d attest.Digest, w attest.Withdrawal, request attest.Digest) (effective bool, err error) {
	err = tx.QueryRow(ctx, `
		SELECT NOT EXISTS (SELECT FROM withdrawals WHERE digest = $1)
		       AND ((SELECT state FROM releases WHERE id = $2) <> 'withdrawn'
		            OR NOT EXISTS (SELECT FROM withdrawals w JOIN openings o ON o.id = w.release WHERE o.request = $4 AND ($5 <> 'admin' OR `+byAdmin+`))
		            OR NOT $3 AND EXISTS (
		               SELECT FROM openings o JOIN artifacts a ON a.release = o.id
		                WHERE o.request = $4 AND NOT EXISTS (
		                      SELECT FROM covered_files c JOIN withdrawals w ON w.digest = c.withdrawal
		                       WHERE c.sha256 = a.sha256 AND (c.role = 'admin' OR c.role = $5 AND c.author = $6))))`,
		d[:], w.Release[:], w.OnlyRelease, request[:], string(w.Role), w.By).Scan(&effective)
	return effective, err
}

// WithdrawFile stores an admin's withdrawal of a file with its log entry. It returns
// [coordinator.ErrExists] if a withdrawal of that file is already in force, and otherwise
// [coordinator.ErrTooLate] if this same withdrawal was lifted. The withdrawal of a whole
// release that contains the file does not count here, because the admins may lift it for
// the sake of another file. Nor does a withdrawal that was lost in a restore.
func (w *Writer) WithdrawFile(ctx context.Context, withdrawal attest.Withdrawal, e *attest.Envelope, entry coordinator.Entry) error {
	encoded, err := e.Encode()
	if err != nil {
		return err
	}
	d, file := e.Digest(), withdrawal.File
	return w.tx(ctx, "withdrawing file "+file.Short(), func(tx pgx.Tx) error {
		// A file has no row to lock, so take the policy lock, as lifts do.
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		var covered, stored bool
		if err := tx.QueryRow(ctx, `
			SELECT EXISTS (SELECT FROM covered_files c JOIN withdrawals w ON w.digest = c.withdrawal WHERE c.sha256 = $1 AND w.release IS NULL),
			       EXISTS (SELECT FROM withdrawals WHERE digest = $2)`,
			file[:], d[:]).Scan(&covered, &stored); err != nil {
			return err
		}
		switch {
		case covered:
			return coordinator.ErrExists
		case stored:
			return coordinator.ErrTooLate
		}
		rows, err := tx.Query(ctx, `SELECT id FROM releases WHERE id IN (SELECT release FROM artifacts WHERE sha256 = $1) ORDER BY id FOR NO KEY UPDATE`, file[:])
		releases, err := collect(rows, err, scanDigest)
		if err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `INSERT INTO withdrawals (digest, reason, envelope, leaf) VALUES ($1::bytea, $2, $3, $4)`, d[:], withdrawal.Reason, encoded, leaf)
		exec(b, `INSERT INTO withdrawn_files (sha256, withdrawal, role, author) VALUES ($1::bytea, $2::bytea, $3, $4)`,
			file[:], d[:], string(withdrawal.Role), withdrawal.By)
		recordListChanges(b, releases)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicSign, coordinator.TopicEvents)
	})
}
