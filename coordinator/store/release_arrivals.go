package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// dateByArrival moves the time of each vote forward to when the vote was stored. A rebuilder whose
// clock is slow, or whose vote was delayed, then does not shorten the settle time of the others.
//
// Only the coordinator knows these times, so they serve only to close the votes later. Whatever
// checks a decision must use the times that the rebuilders signed, as the signer does.
func dateByArrival(ctx context.Context, tx pgx.Tx, ids []attest.Digest, cases []coordinator.Case) error {
	rows, err := tx.Query(ctx, `SELECT digest, received_at FROM statements WHERE release = ANY($1) AND outcome = 'built'`, column(ids))
	if err != nil {
		return err
	}
	arrived := map[attest.Digest]attest.Time{}
	var statement attest.Digest
	var at attest.Time
	_, err = pgx.ForEachRow(rows, []any{digest{&statement}, timestamp{&at}}, func() error {
		arrived[statement] = at
		return nil
	})
	if err != nil {
		return err
	}
	for _, k := range cases {
		for i := range k.Votes {
			v := &k.Votes[i]
			v.Finished = max(v.Finished, arrived[v.Statement])
		}
	}
	return nil
}
