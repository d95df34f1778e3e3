package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// PermitRollback stores r, the admins' permission for an index to offer an earlier version
// of a package again, together with its log entry. d is the digest of the approval that
// contains r, and verifiedUnder is the policy that verified it. It returns
// [coordinator.ErrTooLate] if verifiedUnder is not the newest policy, and otherwise
// [coordinator.ErrExists] if the approval is already stored.
func (w *Writer) PermitRollback(ctx context.Context, d attest.Digest, r attest.Rollback, verifiedUnder *policy.Version, entry coordinator.Entry) error {
	return w.tx(ctx, "permitting a rollback by approval "+d.Short(), func(tx pgx.Tx) error {
		if err := lockNewestPolicy(ctx, tx, verifiedUnder.Serial); err != nil {
			return err
		}
		var known bool
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM rollbacks WHERE approval = $1)`, d[:]).Scan(&known); err != nil {
			return err
		}
		if known {
			return coordinator.ErrExists
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `
			INSERT INTO rollbacks (approval, suite, index_name, policy, ends_at, leaf)
			VALUES ($1::bytea, $2, $3, $4::bytea, $5, $6)`,
			d[:], r.Suite, r.Index, verifiedUnder.Digest[:], r.Until.Time(), leaf)
		if err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}

// Rollbacks returns the unexpired rollback permissions of an index, oldest first. For a
// permission that is not in the log's tree yet, LogIndex is the tree's current size.
func (w *Writer) Rollbacks(ctx context.Context, name bus.IndexName) ([]coordinator.StoredRollback, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT b.envelope, r.policy, COALESCE(i.index, (SELECT max(index) + 1 FROM log_entries), 0)
		  FROM rollbacks r
		  JOIN log_bodies b ON b.digest = r.approval AND b.leaf = r.leaf
		  LEFT JOIN log_entries i ON i.leaf = r.leaf
		 WHERE r.suite = $1 AND r.index_name = $2 AND r.ends_at > now() ORDER BY r.leaf`, name.Suite, name.Index)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.StoredRollback, error) {
		var r coordinator.StoredRollback
		err := row.Scan(asEnvelope(&r.Envelope), digest{&r.Policy}, &r.LogIndex)
		return r, err
	})
	return found, wrap("looking for permissions to go back", err)
}
