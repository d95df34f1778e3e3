package store

import (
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

// Exempt stores the admins' approval a and its log entry. The approval is an exemption: for
// a limited time, indexes may list its files although rebuilders have not agreed on them. d
// is the approval's digest, and policySerial identifies the policy that verified it.
//
// Exempt returns [coordinator.ErrTooLate] if that policy is not the newest,
// [coordinator.ErrNewerApproval] if a stored approval takes precedence for any of the files
// (see [attest.Period.Supersedes]), and otherwise [coordinator.ErrExists] if a is already
// stored.
func (w *Writer) Exempt(ctx context.Context, d attest.Digest, a attest.Approval, policySerial uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "exempting files by approval "+d.Short(), func(tx pgx.Tx) error {
		if err := lockNewestPolicy(ctx, tx, policySerial); err != nil {
			return err
		}
		for _, file := range a.Digests {
			newest, err := exemptionOf(ctx, tx, file)
			if err != nil {
				return err
			}
			if newest != nil && newest.Supersedes(attest.Period{At: a.At, Until: a.Until}) {
				return fmt.Errorf("%w: the approval of %v exempts the file %v until %v", coordinator.ErrNewerApproval, newest.At, file, newest.Until)
			}
		}
		var known bool
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM index_exemptions WHERE approval = $1)`, d[:]).Scan(&known); err != nil {
			return err
		}
		if known {
			return coordinator.ErrExists
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			INSERT INTO index_exemptions (approval, sha256, reason, ends_at, leaf)
			SELECT $1::bytea, u.sha256, $3, $4, $5 FROM unnest($2::bytea[]) AS u (sha256)`, d[:], column(a.Digests), a.Reason, a.Until.Time(), leaf); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}

// Exemption returns the period of the exemption that takes precedence for file, even if it
// has ended: the one that was signed last, or on a tie the shortest. It returns nil if the
// file has no exemption.
func (w *Writer) Exemption(ctx context.Context, file attest.Digest) (*attest.Period, error) {
	var period *attest.Period
	err := w.txConfirmed(ctx, "looking for an exemption", func(tx pgx.Tx) (found bool, err error) {
		period, err = exemptionOf(ctx, tx, file)
		return period != nil, err
	})
	return period, err
}

func exemptionOf(ctx context.Context, q querier, file attest.Digest) (*attest.Period, error) {
	rows, err := q.Query(ctx, `
		SELECT t.signed_at, e.ends_at FROM index_exemptions e JOIN exemption_times t ON t.approval = e.approval
		 WHERE e.sha256 = $1 ORDER BY t.signed_at DESC, e.ends_at LIMIT 1`, file[:])
	found, err := collect(rows, err, func(row pgx.CollectableRow) (attest.Period, error) {
		var p attest.Period
		err := row.Scan(timestamp{&p.At}, timestamp{&p.Until})
		return p, err
	})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// ExemptNames stores the admins' approval x and its log entry. The approval is an exemption
// by name: for a limited time, the suite's indexes may list new versions of its packages
// although rebuilders have not agreed on them. d is the approval's digest, and policySerial
// identifies the policy that verified it.
//
// ExemptNames returns [coordinator.ErrTooLate] if that policy is not the newest,
// [coordinator.ErrNewerApproval] if a stored approval takes precedence for any of the
// names, and otherwise [coordinator.ErrExists] if x is already stored.
func (w *Writer) ExemptNames(ctx context.Context, d attest.Digest, x attest.NameExemption, policySerial uint64, entry coordinator.Entry) error {
	return w.tx(ctx, "exempting packages by approval "+d.Short(), func(tx pgx.Tx) error {
		if err := lockNewestPolicy(ctx, tx, policySerial); err != nil {
			return err
		}
		if err := checkNotSuperseded(ctx, tx, x); err != nil {
			return err
		}
		var known bool
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM exempt_names WHERE approval = $1)`, d[:]).Scan(&known); err != nil {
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
			INSERT INTO exempt_names (approval, suite, name, reason, signed_at, ends_at, leaf)
			SELECT $1::bytea, $2, u.name, $4, $5, $6, $7 FROM unnest($3::text[]) AS u (name)`,
			d[:], x.Suite, x.Packages, x.Reason, x.At.Time(), x.Until.Time(), leaf)
		if err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
}

// checkNotSuperseded returns [coordinator.ErrNewerApproval] if a stored exemption of any of
// x's packages in the same suite takes precedence over x, because it was signed later, or
// at the same time and ends sooner.
func checkNotSuperseded(ctx context.Context, tx pgx.Tx, x attest.NameExemption) error {
	var name string
	var newest attest.Period
	err := tx.QueryRow(ctx, `
		SELECT name, signed_at, ends_at FROM exempt_names WHERE suite = $1 AND name = ANY($2)
		 ORDER BY signed_at DESC, ends_at, name LIMIT 1`, x.Suite, x.Packages).Scan(&name, timestamp{&newest.At}, timestamp{&newest.Until})
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	if newest.Supersedes(x.Period) {
		return fmt.Errorf("%w: the approval of %v exempts the package %s until %v", coordinator.ErrNewerApproval, newest.At, name, newest.Until)
	}
	return nil
}

// ExemptIn returns the newest exemption of a package's name in each suite, even if it has ended.
func (w *Writer) ExemptIn(ctx context.Context, name string) ([]bus.ExemptIn, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT DISTINCT ON (suite) suite, ends_at FROM exempt_names WHERE name = $1 ORDER BY suite, signed_at DESC, ends_at`, name)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (bus.ExemptIn, error) {
		var x bus.ExemptIn
		err := row.Scan(&x.Suite, timestamp{&x.Until})
		return x, err
	})
	return found, wrap("looking for exemptions by name", err)
}

// NameExemptions returns the current exemptions by name that are in the published log,
// grouped by approval and ordered by their end. Each package appears only in the exemption
// that takes precedence in its suite.
func (r *Reader) NameExemptions(ctx context.Context) ([]coordinator.NameExemption, error) {
	return r.RecentNameExemptions(ctx, 0)
}

// RecentNameExemptions is like [Reader.NameExemptions], but includes exemptions that ended
// less than maxAge ago.
func (r *Reader) RecentNameExemptions(ctx context.Context, maxAge time.Duration) ([]coordinator.NameExemption, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT suite, array_agg(name ORDER BY name COLLATE "C"), reason, ends_at, log_index FROM exempt_names
		 WHERE ends_at > now() - make_interval(secs => $1)
		 GROUP BY log_index, suite, reason, ends_at ORDER BY ends_at, log_index`, maxAge.Seconds())
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.NameExemption, error) {
		var x coordinator.NameExemption
		err := row.Scan(&x.Suite, &x.Packages, &x.Reason, timestamp{&x.Until}, &x.LogIndex)
		return x, err
	})
	return found, wrap("listing exemptions by name", err)
}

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
