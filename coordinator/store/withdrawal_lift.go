package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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
