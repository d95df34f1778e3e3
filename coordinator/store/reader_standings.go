package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Standings returns the standing (the current result) of up to limit packages, most
// recently opened release first. It uses only the fields Suite, Source, Architecture and
// Result of f.
func (r *Reader) Standings(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Standing, error) {
	var c conditions
	c.equal([2]string{"suite", f.Suite}, [2]string{"source", f.Source}, [2]string{"architecture", f.Architecture}, [2]string{"result", string(f.Result)})
	c.args = append(c.args, limit)
	rows, err := r.pool.Query(ctx, fmt.Sprintf(`
		SELECT id, suite, source, version, architecture, state, opened_at, deadline, result, releases, insecure,
		       (SELECT policy FROM release_policies WHERE release = id)
		  FROM standings%s ORDER BY opened_at DESC, id DESC LIMIT $%d`, c.where(), len(c.args)), c.args...)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Standing, error) {
		var s coordinator.Standing
		var releases [][]byte
		err := row.Scan(digest{&s.Release}, &s.Suite, &s.Source, &s.Version, &s.Architecture, &s.State, timestamp{&s.Opened}, timestamp{&s.Deadline},
			&s.Result, &releases, &s.Insecure, digest{&s.Policy})
		s.Releases = asDigests(releases)
		return s, err
	})
	// Show the state Stolen for releases that depend on a key that was declared stolen.
	if err == nil {
		err = markStolen(ctx, r, found, func(s *coordinator.Standing) (attest.Digest, *bus.State) { return s.Release, &s.State })
	}
	return found, wrap("listing the newest versions of packages", err)
}

// Tries returns, for each of releases, all tries at the same build in the order in which
// they were opened, including the release itself. Tries are releases with the same suite,
// source, version, architecture and part (Debian's "any" or "all" packages).
func (r *Reader) Tries(ctx context.Context, releases []attest.Digest) (map[attest.Digest][]attest.Digest, error) {
	const doing = "looking for other tries of releases"
	rows, err := r.pool.Query(ctx, `
		SELECT a.id, ARRAY(
		       SELECT b.id::bytea FROM tries b
		        WHERE (b.source, b.version, b.suite, b.architecture, b.part) = (a.source, a.version, a.suite, a.architecture, a.part) ORDER BY b.turn)
		  FROM tries a WHERE a.id = ANY($1)`, column(releases))
	if err != nil {
		return nil, wrap(doing, err)
	}
	all := make(map[attest.Digest][]attest.Digest, len(releases))
	var release attest.Digest
	var tries [][]byte
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &tries}, func() error {
		for _, try := range tries {
			all[release] = append(all[release], attest.Digest(try))
		}
		return nil
	})
	return all, wrap(doing, err)
}

// LastTryCounts is [Reader.Counts] without the releases that a later try has replaced.
func (r *Reader) LastTryCounts(ctx context.Context) (map[string]map[bus.State]int, error) {
	return r.sumCounts(ctx, `(SELECT suite, state, n FROM release_counts UNION ALL SELECT suite, state, -n FROM replaced_counts) c`)
}
