package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// dateByArrival sets the time of each vote in cases to the time when the vote was stored,
// if that is later. ids are the releases of cases. After a quorum is reached, the
// coordinator waits for a settle time in which other rebuilders can still disagree. With
// the arrival times, a slow clock or a delayed vote cannot shorten that wait.
//
// Nobody else can verify the arrival times, so they may only be used to delay the closing
// of the votes. Any check of a decision must use the times that the rebuilders signed, as
// the signer does.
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
