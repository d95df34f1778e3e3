package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// BeginWitnessRound lets one caller in each interval contact the witnesses. It returns 0 to
// that caller, and the remaining time to all others.
func (w *Writer) BeginWitnessRound(ctx context.Context, interval time.Duration) (time.Duration, error) {
	const what = "checking the time since the last checkpoint"
	// Begin a round if the last one is more than an interval ago. Also begin one if the
	// last round is far in the future, which means that the clock was set back.
	begun, err := w.pool.Exec(ctx, `
		INSERT INTO witness_round AS r VALUES (1, now())
		ON CONFLICT (id) DO UPDATE SET begun = now() WHERE r.begun NOT BETWEEN now() - $1::interval AND now() + $1::interval`, interval)
	if err != nil || begun.RowsAffected() == 1 {
		return 0, wrap(what, err)
	}
	var wait time.Duration
	err = w.pool.QueryRow(ctx, `SELECT begun + $1::interval - now() FROM witness_round`, interval).Scan(&wait)
	// The wait must be positive, because 0 would permit a round.
	return max(wait, time.Millisecond), wrap(what, err)
}

// PauseWitness records that a witness wants no requests for the duration pause. key is its
// verifier key.
func (w *Writer) PauseWitness(ctx context.Context, key string, pause time.Duration) error {
	_, err := w.pool.Exec(ctx, `
		INSERT INTO witness_pauses VALUES ($1, now() + $2::interval)
		ON CONFLICT (witness) DO UPDATE SET until = excluded.until`, key, pause)
	return wrap("storing the pause of a witness", err)
}

// WitnessPauses returns the remaining time of each current pause that [Writer.PauseWitness]
// has stored, by verifier key.
func (w *Writer) WitnessPauses(ctx context.Context) (map[string]time.Duration, error) {
	var key string
	var left time.Duration
	pauses := map[string]time.Duration{}
	rows, _ := w.pool.Query(ctx, `SELECT witness, until - now() FROM witness_pauses WHERE until > now()`) // rows has the error
	_, err := pgx.ForEachRow(rows, []any{&key, &left}, func() error {
		pauses[key] = left
		return nil
	})
	return pauses, wrap("reading the pauses of witnesses", err)
}
