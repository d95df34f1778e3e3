package store

import (
	"context"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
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

// covered is a file that a withdrawal covers, and that therefore must not be signed, with
// the details of that withdrawal.
type covered struct {
	release              attest.Digest // the release that has the file
	name, role, author   string
	source, version, why string // the withdrawn release, if any, and the reason
}

// String describes what was withdrawn, by whom and why. The reason comes last, because
// status texts are truncated.
func (c covered) String() string {
	if c.source == "" {
		return fmt.Sprintf("the file %s was withdrawn by %s %s: %s", artifactname.Short(c.name), c.role, c.author, c.why)
	}
	return fmt.Sprintf("the file %s was withdrawn by %s %s with %s %s: %s", artifactname.Short(c.name), c.role, c.author, c.source, c.version, c.why)
}

func scanCovered(row pgx.CollectableRow) (covered, error) {
	var c covered
	err := row.Scan(digest{&c.release}, &c.name, &c.role, &c.author, &c.source, &c.version, &c.why)
	return c, err
}

// coveredFiles returns one file for each release in r that has files that a withdrawal
// covers: the first by name. Only withdrawals of an admin or of the release's own publisher
// count.
func (r *reservation) coveredFiles(ctx context.Context, tx pgx.Tx) ([]covered, error) {
	c := nameColumns(r.wanted)
	// Usually no file is withdrawn, which a cheaper query can establish.
	var anyWithdrawn bool
	if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM withdrawn_files WHERE sha256 = ANY($1))`, c.sha256s).Scan(&anyWithdrawn); err != nil || !anyWithdrawn {
		return nil, err
	}
	rows, err := tx.Query(ctx, `
		SELECT DISTINCT ON (u.release) u.release, u.name, f.role, f.author, f.source, f.version, f.reason
		  FROM unnest($1::bytea[], $2::text[], $3::bytea[]) AS u (release, name, sha256)
		  JOIN covered_files f ON f.sha256 = u.sha256
		  JOIN openings o ON o.id = u.release
		  JOIN requests q ON q.digest = o.request
		 WHERE f.role = 'admin' OR f.author = q.publisher
		 ORDER BY u.release, u.name, f.stored_at`, c.releases, c.names, c.sha256s)
	return collect(rows, err, scanCovered)
}

// endBlocked moves releases in closed to the state conflict if, since their votes closed,
// one of their files was withdrawn, or other content was decided under another spelling of
// its name. The signer would otherwise refuse them until their deadline. It returns the
// remaining releases.
func endBlocked(ctx context.Context, tx pgx.Tx, closed []coordinator.Undecided) ([]coordinator.Undecided, error) {
	r := &reservation{}
	for _, u := range closed {
		// The checks in blocked need neither the source nor the recipe.
		r.add(u.Release, u.Suite, "", attest.Recipe{}, u.Artifacts)
	}
	problems, err := r.blocked(ctx, tx)
	if err != nil || len(problems) == 0 {
		return closed, err
	}
	var remaining []coordinator.Undecided
	var ended transitions
	for _, u := range closed {
		if p, blocked := problems[u.Release]; blocked {
			// The problem is permanent, so its transition does not use the time.
			ended = append(ended, move{release: u.Release, Transition: p.transition(0)})
		} else {
			remaining = append(remaining, u)
		}
	}
	return remaining, ended.apply(ctx, tx)
}

// problem returns the permanent problem that c causes for its release.
func (c covered) problem() problem {
	return problem{name: c.name, permanent: true, withdrawn: true, why: c.String()}
}

// suspendJobs cancels the open signing jobs of release if a withdrawal covers one of its
// files, because the signer would refuse them. [Writer.Lift], which cancels withdrawals,
// reopens the jobs.
func suspendJobs(ctx context.Context, tx pgx.Tx, release attest.Digest) error {
	_, err := tx.Exec(ctx, `
		UPDATE signing_jobs SET state = 'cancelled', claimable_at = NULL, finished_at = now()
		 WHERE release = $1 AND state = 'open' AND EXISTS (SELECT FROM covered_artifacts WHERE release = $1)`, release[:])
	return err
}

// UnpublishedWithdrawal reports whether signing must wait, because the published log may
// lack an entry that the signer has to know: an admin's withdrawal of files, the lifting of
// a withdrawal, a rollback, a revocation, or an item that was lost in a restore. It looks
// for such entries from the oldest unpublished leaf on. OFFSET 0 keeps the planner from
// flattening its subquery.
//
// Publishers' withdrawals do not count, because one publisher could otherwise block all
// signing with a steady stream of them.
func (w *Writer) UnpublishedWithdrawal(ctx context.Context) (waits bool, err error) {
	err = w.pool.QueryRow(ctx, `
		WITH unpublished AS (
		       SELECT leaf FROM log_entries WHERE index >= (SELECT COALESCE(max(size), 0) FROM log_checkpoints)
		       UNION ALL SELECT min(leaf) FROM log_pending),
		     oldest AS MATERIALIZED (SELECT min(leaf) AS leaf FROM unpublished)
		SELECT EXISTS (SELECT FROM withdrawals w WHERE w.leaf >= oldest.leaf
		                  AND EXISTS (SELECT FROM withdrawn_files f WHERE f.withdrawal = w.digest AND f.role = 'admin' OFFSET 0))
		       OR EXISTS (SELECT FROM lifted_withdrawals l WHERE l.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM rollbacks r WHERE r.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM logged_revocations r WHERE r.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM lost_items i WHERE i.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM lifted_lost_items l WHERE l.leaf >= oldest.leaf)
		  FROM oldest`).Scan(&waits)
	return waits, wrap("asking whether all withdrawals are published", err)
}

// Lift stores the admins' approval a, whose digest is d, and its log entry. The approval
// lifts, that is, cancels, withdrawals or lost items. A lost item records a withdrawal or a
// decided file name that was missing from a restored backup. Lift reopens the signing jobs
// of logged releases that the withdrawals had suspended.
//
// It returns [coordinator.ErrTooLate] if policySerial is not the newest policy's, and
// [coordinator.ErrNotFound] if a names an unknown withdrawal or item. If everything in a is
// already lifted, Lift only logs the approval as a renewal, or returns
// [coordinator.ErrExists] if that is needless; see [renewLift].
func (w *Writer) Lift(ctx context.Context, d attest.Digest, a attest.Approval, policySerial uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "lifting withdrawals by approval "+d.Short(), func(tx pgx.Tx) error {
		if err := lockNewestPolicy(ctx, tx, policySerial); err != nil {
			return err
		}
		// Count how many of the approval's digests are known, and how many are already
		// lifted. firstLift is the log leaf of the earliest existing lift.
		var known, lifted int
		var firstLift int64
		if err := tx.QueryRow(ctx, `
			SELECT count(*), count(lifted), COALESCE(min(lifted), 0)
			  FROM (SELECT l.leaf FROM withdrawals w LEFT JOIN lifted_withdrawals l ON l.withdrawal = w.digest WHERE w.digest = ANY($1)
			        UNION ALL
			        SELECT l.leaf FROM lost_items i LEFT JOIN lifted_lost_items l ON l.id = i.id WHERE i.id = ANY($1)
			        UNION ALL
			        -- The statement digest of a lost withdrawal counts as known
			        -- only if all its items are named too or already lifted,
			        -- because the lift is recorded by item ID.
			        SELECT max(leaf) FROM lost_items WHERE statement = ANY($1) AND statement NOT IN (SELECT digest FROM withdrawals)
			         GROUP BY statement HAVING bool_and(id = ANY($1) OR id IN (SELECT id FROM lifted_lost_items))) AS named (lifted)`, column(a.Digests)).Scan(&known, &lifted, &firstLift); err != nil {
			return err
		}
		switch {
		case known < len(a.Digests):
			return coordinator.ErrNotFound
		case lifted == known:
			return renewLift(ctx, tx, d, firstLift, entry)
		}
		// Lock the affected releases, so that the update below sees a signing job that is
		// being canceled concurrently.
		rows, err := tx.Query(ctx, `
			SELECT id FROM releases
			 WHERE id IN (SELECT a.release FROM withdrawn_files f JOIN artifacts a ON a.sha256 = f.sha256
			               WHERE f.withdrawal = ANY($1) OR f.withdrawal IN (SELECT id FROM lost_items WHERE statement = ANY($1)))
			 ORDER BY id FOR NO KEY UPDATE`, column(a.Digests))
		affectedReleases, err := collect(rows, err, scanDigest)
		if err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO lifted_withdrawals (withdrawal, approval, reason, leaf)
			SELECT digest, $2::bytea, $3, $4 FROM withdrawals WHERE digest = ANY($1)
			ON CONFLICT DO NOTHING`, column(a.Digests), d[:], a.Reason, leaf)
		exec(b, `
			INSERT INTO lifted_lost_items (id, approval, reason, leaf)
			SELECT id, $2::bytea, $3, $4 FROM lost_items WHERE id = ANY($1)
			ON CONFLICT DO NOTHING`, column(a.Digests), d[:], a.Reason, leaf)
		exec(b, `
			UPDATE signing_jobs j SET state = 'open', claimable_at = now(), finished_at = NULL
			  FROM releases r
			 WHERE r.id = j.release AND r.state = 'logged' AND j.state = 'cancelled' AND j.release = ANY($1)`, column(affectedReleases))
		// Have the dashboard's results for these releases computed again. The trigger on
		// lifted_withdrawals does that too, but misses the files of lost withdrawals.
		exec(b, `INSERT INTO unranked SELECT unnest($1::bytea[])`, column(affectedReleases))
		recordListChanges(b, affectedReleases)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicSign, coordinator.TopicEvents)
	})
}

// lockNewestPolicy takes the policy lock, and returns [coordinator.ErrTooLate] unless
// policySerial is the newest policy's. No newer policy can be stored until the transaction
// ends. This ensures that a statement by admins precedes, in the log, any policy that
// replaces these admins.
func lockNewestPolicy(ctx context.Context, tx pgx.Tx, policySerial uint64) error {
	if err := lockPolicies(ctx, tx); err != nil {
		return err
	}
	newest, err := newestPolicy(ctx, tx)
	if err == nil && newest != policySerial {
		return coordinator.ErrTooLate
	}
	return err
}

// lockPolicies takes the policy lock exclusively, until the transaction ends. Storing a
// policy takes the same lock. It also excludes the transactions that have called
// [holdPolicy].
func lockPolicies(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended('policies', 0))`)
	return err
}

// Withdrawable returns up to [bus.MaxHolders] logged releases that have the file with the
// digest subject. It also returns up to [attest.MaxApproved] withdrawals in force that
// relate to subject, which may be a file, a release or a withdrawal. It omits those that
// cover no file or were lost in a restore. If subject is the approval of a lift, it instead
// returns the withdrawals that this approval was the first to lift.
func (w *Writer) Withdrawable(ctx context.Context, subject attest.Digest) (*bus.Withdrawable, error) {
	const what = "looking for withdrawals"
	var out bus.Withdrawable
	rows, err := w.pool.Query(ctx, `
		SELECT o.id, q.publisher, q.suite, q.source, q.version, q.architecture
		  FROM artifacts a
		  JOIN releases r ON r.id = a.release AND r.logged_at IS NOT NULL
		  JOIN openings o ON o.id = a.release
		  JOIN requests q ON q.digest = o.request
		  JOIN decisions d ON d.release = a.release
		 WHERE a.sha256 = $1 GROUP BY o.id, q.digest, d.leaf ORDER BY d.leaf LIMIT $2`, subject[:], bus.MaxHolders)
	if out.Holders, err = collect(rows, err, func(row pgx.CollectableRow) (bus.Holder, error) {
		var h bus.Holder
		err := row.Scan(digest{&h.Release}, &h.Publisher, &h.Suite, &h.Source, &h.Version, &h.Architecture)
		return h, err
	}); err != nil {
		return nil, wrap(what, err)
	}
	out.Withdrawals, err = confirmedRows(ctx, w, what, scanEnvelope, `
		SELECT envelope FROM withdrawals
		 WHERE digest IN (SELECT withdrawal FROM covered_files WHERE sha256 = $1 OR withdrawal = $1
		                  UNION SELECT withdrawal FROM covered_artifacts WHERE release = $1)
		 ORDER BY leaf LIMIT $2`, subject[:], attest.MaxApproved)
	if err != nil {
		return nil, err
	}
	if len(out.Holders) == 0 && len(out.Withdrawals) == 0 {
		if out.Withdrawals, err = w.liftedBy(ctx, subject); err != nil {
			return nil, wrap(what, err)
		}
	}
	return &out, nil
}

// renewLift logs another approval of the admins to lift (cancel) withdrawals that are all
// lifted already. firstLift is the log leaf of the earliest of those lifts. Another
// approval is useful only if the admins may have changed since. So renewLift returns
// [coordinator.ErrExists] if no policy was stored after firstLift, or if the approval is
// already logged.
func renewLift(ctx context.Context, tx pgx.Tx, approval attest.Digest, firstLift int64, entry coordinator.Entry) error {
	var isNeedless bool
	if err := tx.QueryRow(ctx, `
		SELECT EXISTS (SELECT FROM log_bodies WHERE digest = $1) OR NOT EXISTS (SELECT FROM policies WHERE leaf > $2)`,
		approval[:], firstLift).Scan(&isNeedless); err != nil {
		return err
	}
	if isNeedless {
		return coordinator.ErrExists
	}
	leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
	if err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `INSERT INTO renewed_lifts (approval, leaf) VALUES ($1::bytea, $2)`, approval[:], leaf); err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicOutbox)
}

// liftedBy returns the withdrawals that an approval was the first to lift. It includes
// withdrawals that were lost in a restore, if their signed envelope has survived.
func (w *Writer) liftedBy(ctx context.Context, approval attest.Digest) ([]*attest.Envelope, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT w.envelope FROM lifted_withdrawals l JOIN withdrawals w ON w.digest = l.withdrawal
		 WHERE l.approval = $1 ORDER BY w.leaf`, approval[:])
	withdrawals, err := collect(rows, err, scanEnvelope)
	if err != nil {
		return nil, err
	}
	rows, err = w.pool.Query(ctx, `SELECT i.item FROM lifted_lost_items l JOIN lost_items i USING (id) WHERE l.approval = $1 ORDER BY id`, approval[:])
	items, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil {
		return nil, err
	}
	for _, item := range items {
		var lost attest.Lost
		if err := json.Unmarshal(item, &lost); err != nil {
			return nil, err
		}
		for _, withdrawal := range lost.Withdrawals {
			if withdrawal.Signed != nil {
				withdrawals = append(withdrawals, withdrawal.Signed)
			}
		}
	}
	return withdrawals, nil
}
