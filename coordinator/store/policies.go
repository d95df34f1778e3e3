package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// AddPolicy stores a verified policy and its log entry. It schedules every release that is
// still collecting votes for evaluation, because such a release was opened under an older
// policy and must now expire. It returns [coordinator.ErrExists] if the policy is already
// stored, and [coordinator.ErrTooLate] if serial is not above the newest stored serial.
func (w *Writer) AddPolicy(ctx context.Context, serial uint64, digest attest.Digest, e *attest.Envelope, entry coordinator.Entry) error {
	encoded, err := e.Encode()
	if err != nil {
		return err
	}
	return w.tx(ctx, fmt.Sprintf("storing policy %d", serial), func(tx pgx.Tx) error {
		// The lock prevents two concurrent policies from both passing as the newest.
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		var known bool
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM policies WHERE digest = $1)`, digest[:]).Scan(&known); err != nil {
			return err
		}
		if known {
			return coordinator.ErrExists
		}
		newest, err := newestPolicy(ctx, tx)
		if err != nil {
			return err
		}
		if serial <= newest {
			return fmt.Errorf("policy %d is stored already: %w", newest, coordinator.ErrTooLate)
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `INSERT INTO policies (serial, digest, envelope, leaf) VALUES ($1, $2::bytea, $3, $4)`, serial, digest[:], encoded, leaf)
		// Lock the rows in the order of their ids before the update, to avoid deadlocks.
		exec(b, `SELECT FROM releases WHERE state IN ('building', 'held') AND closed_at IS NULL ORDER BY id FOR NO KEY UPDATE`)
		exec(b, `UPDATE releases SET due_at = now() WHERE state IN ('building', 'held') AND closed_at IS NULL`)
		// A policy that declares a key stolen changes the states in the dashboard's list of
		// packages. Its time of change must advance by at least a second, so that caches
		// notice.
		exec(b, `UPDATE package_list SET changed_at = GREATEST(date_trunc('second', clock_timestamp()), changed_at + interval '1 second')`)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicPolicy, coordinator.TopicOutbox, coordinator.TopicEvaluate)
	})
}

// newestPolicy returns the highest serial that is stored, 0 if there is none.
func newestPolicy(ctx context.Context, tx pgx.Tx) (serial uint64, err error) {
	err = tx.QueryRow(ctx, `SELECT COALESCE(max(serial), 0) FROM policies`).Scan(&serial)
	return serial, err
}

// heldPolicy is the result of [holdPolicy]: the serial of the newest policy, and the
// database's time after the lock was acquired.
type heldPolicy struct {
	serial uint64
	at     attest.Time
}

// holdPolicy takes the policy lock in shared mode, so that no newer policy can be stored
// until the transaction ends. The transaction's log entries thus get lower leaf ids than
// the next policy and are committed before it, so they precede it in the log. Call it
// before locking any row, because [Writer.AddPolicy] locks in that order.
func holdPolicy(ctx context.Context, tx pgx.Tx) (heldPolicy, error) {
	var held heldPolicy
	b := &pgx.Batch{}
	exec(b, `SELECT pg_advisory_xact_lock_shared(hashtextextended('policies', 0))`)
	b.Queue(`SELECT COALESCE(max(serial), 0), clock_timestamp() FROM policies`).QueryRow(func(row pgx.Row) error {
		return row.Scan(&held.serial, timestamp{&held.at})
	})
	err := send(ctx, tx, b)
	return held, err
}

// endReason explains why the policy with the given serial and expiry time is no longer in
// force. It returns "" if the policy is still in force. If expires is zero, the policy does
// not expire.
func (h heldPolicy) endReason(serial uint64, expires attest.Time) string {
	switch {
	case h.serial > serial:
		return fmt.Sprintf("policy %d was superseded by policy %d", serial, h.serial)
	case !expires.IsZero() && h.at >= expires:
		return fmt.Sprintf("policy %d expired at %v; the admins must sign its successor", serial, expires)
	}
	return ""
}

// Policies returns the policies with a serial above afterSerial, oldest first.
func (w *Writer) Policies(ctx context.Context, afterSerial uint64) ([]*attest.Envelope, error) {
	return confirmedRows(ctx, w, "reading policies", scanEnvelope, `SELECT envelope FROM policies WHERE serial > $1 ORDER BY serial`, afterSerial)
}

// scanEnvelope reads an envelope kept in its canonical JSON.
func scanEnvelope(row pgx.CollectableRow) (*attest.Envelope, error) {
	var e *attest.Envelope
	err := row.Scan(asEnvelope(&e))
	return e, err
}

// UnpublishedPolicy returns the serial of the newest policy if no published checkpoint covers it yet, else 0.
func (w *Writer) UnpublishedPolicy(ctx context.Context) (serial uint64, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT COALESCE(max(p.serial), 0) FROM (SELECT serial, leaf FROM policies ORDER BY serial DESC LIMIT 1) p
		 WHERE NOT EXISTS (SELECT FROM log_entries i WHERE i.leaf = p.leaf AND i.index < (SELECT max(size) FROM log_checkpoints))`).Scan(&serial)
	return serial, wrap("asking whether the newest policy is published", err)
}
