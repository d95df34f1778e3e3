package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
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
