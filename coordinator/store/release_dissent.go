package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// loadEarlierVotes sets each case's Earlier to the votes in all other releases of the same
// suite, source, version and architecture, including votes that came too late to count
// there.
//
// Debian builds the parts "any" and "all" of a source in separate releases. They have no
// file in common, so a vote on one part is ignored for the other part. A build of the whole
// source, whose part is empty, overlaps with both.
func loadEarlierVotes(ctx context.Context, tx pgx.Tx, ids []attest.Digest, cases []coordinator.Case) error {
	// OFFSET 0 makes the database look up each release by the indexes, however old its statistics are.
	rows, err := tx.Query(ctx, `
		SELECT DISTINCT judged.id, vote.rebuilder, vote.operator, vote.set_digest
		  FROM unnest($1::bytea[]) AS judged (id)
		 CROSS JOIN LATERAL (SELECT * FROM tries WHERE id = judged.id OFFSET 0) own
		 CROSS JOIN LATERAL (
		       SELECT t.id FROM tries t
		        WHERE (t.source, t.version, t.suite, t.architecture) = (own.source, own.version, own.suite, own.architecture)
		          AND t.id <> own.id AND (t.part = own.part OR '' IN (t.part, own.part)) OFFSET 0) other
		 CROSS JOIN LATERAL (
		       SELECT rebuilder, operator, set_digest FROM statements WHERE release = other.id AND outcome = 'built' OFFSET 0) vote`, column(ids))
	if err != nil {
		return err
	}
	earlier := map[attest.Digest][]coordinator.EarlierVote{}
	var release attest.Digest
	var vote coordinator.EarlierVote
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &vote.Rebuilder, &vote.Operator, digest{&vote.Set}}, func() error {
		earlier[release] = append(earlier[release], vote)
		return nil
	})
	if err != nil {
		return err
	}
	for i := range cases {
		cases[i].Earlier = earlier[cases[i].Release]
	}
	return nil
}
