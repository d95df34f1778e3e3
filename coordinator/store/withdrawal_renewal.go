package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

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
