package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// VotesOf returns, for each of releases, the public status of the vote of each rebuilder
// that was invited to build it. If any rebuilders are given, it includes only their votes.
func (r *Reader) VotesOf(ctx context.Context, releases []attest.Digest, rebuilders ...string) (map[attest.Digest][]coordinator.VoteView, error) {
	var c conditions
	c.add("release = ANY($%d)", column(releases))
	if len(rebuilders) > 0 {
		c.add("rebuilder = ANY($%d)", rebuilders)
	}
	rows, err := r.pool.Query(ctx, `
		SELECT release, rebuilder, operator, class, statement, set_digest, at, cause FROM votes`+c.where()+` ORDER BY release, rebuilder`, c.args...)
	if err != nil {
		return nil, wrap("reading votes", err)
	}
	votes := make(map[attest.Digest][]coordinator.VoteView, len(releases))
	var release attest.Digest
	var v coordinator.VoteView
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &v.Rebuilder, &v.Operator, &v.View, digest{&v.Statement}, digest{&v.Set}, timestamp{&v.At}, &v.Cause}, func() error {
		votes[release] = append(votes[release], v)
		return nil
	})
	return votes, wrap("reading votes", err)
}

// EndedLast returns up to limit releases of suite that were most recently signed or ended,
// without their votes and artifacts. It covers only about the last 30 days, because older
// changes of state are deleted.
func (r *Reader) EndedLast(ctx context.Context, suite string, limit int) ([]*coordinator.View, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release FROM release_updates
		 WHERE NOT progress AND suite = $1 AND state IN ('signed', 'conflict', 'expired', 'withdrawn') ORDER BY sequence DESC LIMIT $2`, suite, limit)
	ids, err := collect(rows, err, scanDigest)
	if err != nil || len(ids) == 0 {
		return nil, wrap("looking for the releases that ended last", err)
	}
	return r.ReleasesOf(ctx, ids)
}
