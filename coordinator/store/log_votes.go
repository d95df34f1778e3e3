package store

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// VotesOf returns, for each log index in entries, the decision at that index and the votes
// that it lists. A result is empty unless the published log has a decision about a release
// at that index, because the votes must stay secret until then.
func (w *Writer) VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT b.envelope, ARRAY(SELECT s.payload FROM statements s WHERE s.release = d.release)
		  FROM unnest($1::bigint[]) WITH ORDINALITY AS u (index, position)
		  LEFT JOIN log_entries i ON i.index = u.index AND i.index < (SELECT max(size) FROM log_checkpoints)
		  LEFT JOIN decisions d ON d.leaf = i.leaf
		  LEFT JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		 ORDER BY u.position`, entries)
	found, err := collect(rows, err, scanDecidedVotes)
	return found, wrap("reading the votes of decisions", err)
}

func scanDecidedVotes(row pgx.CollectableRow) (bus.DecidedVotes, error) {
	var decision *attest.Envelope
	var statements [][]byte
	if err := row.Scan(asEnvelope(&decision).orNull(), &statements); err != nil || decision == nil {
		return bus.DecidedVotes{}, err
	}
	d, err := attest.ParseDecision(decision.Payload)
	if err != nil {
		return bus.DecidedVotes{}, err
	}
	isLeftOut := func(payload []byte) bool { return !slices.Contains(d.Votes, attest.SHA256(payload)) }
	return bus.DecidedVotes{Decision: decision.Payload, Votes: slices.DeleteFunc(statements, isLeftOut)}, nil
}
