package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// depositWindow is how long after its deadline a release takes deposits, and depositRetention how
	// long they stay, as intervals. A deposit goes only when no other can take its place.
	depositWindow    = `interval '1 day'`
	depositRetention = `interval '2 days'`

	removeOldDeposits = `DELETE FROM deposits WHERE deadline < now() - ` + depositRetention
)

// Deposit stores a sealed statement, unless it is empty or the rebuilder has a deposit or a
// final statement about the release. It returns what is stored then. The error is
// coordinator.ErrNotFound if the release is unknown, long over, or does not invite the rebuilder.
func (w *Writer) Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error) {
	var stored bus.Deposited
	err := w.tx(ctx, "storing a deposit of "+rebuilder+" for release "+d.Release.Short(), func(tx pgx.Tx) error {
		var deadline time.Time
		err := tx.QueryRow(ctx, `SELECT deadline FROM openings WHERE id = $1 AND $2 = ANY(rebuilders) AND deadline > now() - `+depositWindow,
			d.Release[:], rebuilder).Scan(&deadline)
		if err != nil {
			return err
		}
		stored, err = reportedBy(ctx, tx, rebuilder, d.Release)
		if err != nil || stored.Answered {
			return err
		}
		if len(d.Sealed) > 0 {
			// This waits for a deposit that is being stored at the same time. The next statement sees it.
			if _, err := tx.Exec(ctx, `INSERT INTO deposits (release, rebuilder, deadline, sealed) VALUES ($1::bytea, $2, $3, $4) ON CONFLICT DO NOTHING`,
				d.Release[:], rebuilder, deadline, d.Sealed); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, removeOldDeposits); err != nil {
				return err
			}
		}
		return tx.QueryRow(ctx, `SELECT (SELECT sealed FROM deposits WHERE release = $1 AND rebuilder = $2)`, d.Release[:], rebuilder).Scan(&stored.Sealed)
	})
	return stored, err
}

// reportedBy says whether a final statement of a rebuilder is stored, or else which faults it reported.
func reportedBy(ctx context.Context, q querier, rebuilder string, release attest.Digest) (bus.Deposited, error) {
	rows, err := q.Query(ctx, `SELECT payload FROM statements WHERE release = $1 AND rebuilder = $2`, release[:], rebuilder)
	payloads, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil {
		return bus.Deposited{}, err
	}
	var stored bus.Deposited
	for _, payload := range payloads {
		r, err := attest.ParseRebuild(payload)
		if err != nil {
			return bus.Deposited{}, err
		}
		if r.Outcome != attest.InfraError && r.Outcome != attest.FetchFailed {
			return bus.Deposited{Answered: true}, nil
		}
		stored.Faults = append(stored.Faults, r.Cause())
	}
	return stored, nil
}

// NoteSchedule notes that a scheduled agent runs now, and how long it is until its next run.
// It also removes the deposits that have stayed long enough.
func (w *Writer) NoteSchedule(ctx context.Context, rebuilder string, next time.Duration) error {
	return w.txAsync(ctx, "storing the schedule of "+rebuilder, func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO agents (rebuilder, agent, releases, next_at) VALUES ($1, $2, '{}', now() + $3::interval)
			ON CONFLICT (rebuilder, agent) DO UPDATE SET seen_at = now(), next_at = EXCLUDED.next_at`, rebuilder, bus.ScheduledAgent, next)
		exec(b, removeOldDeposits)
		return send(ctx, tx, b)
	})
}
