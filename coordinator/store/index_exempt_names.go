package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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
