package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// A deposit is an encrypted copy of a rebuilder's statement. A rebuilder that has lost
	// its state gets the deposit back, instead of making a second statement about the
	// release.
	//
	// depositWindow is how long after its deadline a release accepts deposits, and
	// depositRetention is how long after the deadline they are kept. The retention is
	// longer, so that a deposit is deleted only when no other can replace it.
	depositWindow    = `interval '1 day'`
	depositRetention = `interval '2 days'`

	removeOldDeposits = `DELETE FROM deposits WHERE deadline < now() - ` + depositRetention
)

// Deposit stores a rebuilder's encrypted statement about a release, and returns what is
// stored afterwards. The first deposit wins: nothing is stored if the rebuilder already has
// a deposit or a final statement for the release. An empty d.Sealed only queries.
//
// Deposit returns [coordinator.ErrNotFound] if the release is unknown, does not invite the
// rebuilder, or no longer accepts deposits.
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
			// The insert waits for a concurrent deposit to commit, and the query below then
			// sees that deposit.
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

// reportedBy summarizes the stored statements of rebuilder about release. A statement is
// final unless it reports a fault of the infrastructure or of a download. If any statement
// is final, the result has only Answered set. Otherwise its Faults lists the cause of each
// reported fault.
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

// NoteSchedule records that a scheduled rebuilder is running now, and will run again after
// the duration next. It also deletes expired deposits.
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
