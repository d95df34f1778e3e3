package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// MaxPage is the maximum number of releases on one page.
const MaxPage = 200

// Releases returns up to limit releases that match f, newest first, without their votes and
// artifacts. limit is clamped to the range from 1 to [MaxPage]+1. The extra release lets a
// caller detect a further page.
func (r *Reader) Releases(ctx context.Context, f coordinator.Filter, limit int) ([]*coordinator.View, error) {
	listed, err := r.Listing(ctx, f, min(max(limit, 1), MaxPage+1))
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	ids := make([]attest.Digest, len(listed))
	for i, l := range listed {
		ids[i] = l.Release
	}
	return r.ReleasesOf(ctx, ids)
}

// ReleasesOf returns several releases by their ids, newest first, without their votes and
// artifacts.
func (r *Reader) ReleasesOf(ctx context.Context, ids []attest.Digest) ([]*coordinator.View, error) {
	const doing = "reading several releases"
	rows, err := r.pool.Query(ctx, selectView+"WHERE id = ANY($1) ORDER BY opened_at DESC, id DESC", column(ids))
	found, err := collect(rows, err, scanView)
	if err != nil {
		return nil, wrap(doing, err)
	}
	if err := showWithdrawn(ctx, r.pool, found...); err != nil {
		return nil, wrap(doing, err)
	}
	return found, wrap(doing, r.showStolen(ctx, r.pool, found...))
}

// Listing returns summaries of up to limit releases that match f, newest first. It reads
// the narrow table listing. The full view of a release joins a dozen tables, so callers
// load it only for the releases that they show.
func (r *Reader) Listing(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Listed, error) {
	var c conditions
	if !f.Request.IsZero() {
		rows, err := r.pool.Query(ctx, `SELECT id FROM releases WHERE request = $1`, f.Request[:])
		attempts, err := collect(rows, err, scanDigest)
		if err != nil {
			return nil, wrap("looking for the releases of a request", err)
		}
		c.add("id = ANY($%d)", column(attempts))
	}
	// f.Result and f.Published both filter on the column result. What that column holds
	// depends on the view that is chosen below.
	c.equal([2]string{"suite", f.Suite}, [2]string{"source", f.Source}, [2]string{"version", f.Version},
		[2]string{"architecture", f.Architecture}, [2]string{"result", string(f.Result)}, [2]string{"result", string(f.Published)})
	if err := r.addState(ctx, &c, f.State); err != nil {
		return nil, wrap("looking for releases", err)
	}
	// hasFilters selects the query plan for f.Rebuilder. It is computed here, so that it
	// ignores the conditions on time and on f.LastTries that are added below.
	hasFilters := len(c.args) > 0
	// The filter determines which view to read. The column followed is true if a later try
	// exists, that is, another release for the same build of the same version. f.LastTries
	// leaves out such releases unless they are decided. The case without a body needs no
	// condition: f.LastTries is off, or f.State selects only decided releases. That
	// includes the state Stolen, which is shown for a decided release that needed a stolen
	// key.
	from := "listing"
	switch {
	case f.Published == pkgstatus.Refused:
		from = "refused_releases"
	case f.Published != "":
		from = "published_releases"
	case slices.Contains([]pkgstatus.Comparison{pkgstatus.Reproduced, pkgstatus.NotReproduced, pkgstatus.BuiltOnce}, pkgstatus.Comparison(f.Result)):
		from = "rated_standings"
	case f.Result != "":
		from = "standings"
	case !f.LastTries || f.State.Decided() || f.State == bus.StateStolen:
	case f.State != "":
		c.add("NOT followed") // matches the predicate of the index listing_last_in_state
	default:
		c.add("(NOT followed OR state IN ('agreed', 'logged', 'signed'))")
	}
	if !f.Since.IsZero() {
		c.add("opened_at >= $%d", f.Since.Time())
	}
	if !f.Until.IsZero() {
		c.add("opened_at < $%d", f.Until.Time())
	}
	if !f.Before.Opened.IsZero() {
		c.add("(opened_at, id) < ($%d, $%d)", f.Before.Opened.Time(), f.Before.Release[:])
	}
	if f.Rebuilder != "" {
		// This test is the same for all rows. It ends the query at once if the rebuilder
		// was never invited to build in this suite and architecture.
		c.add("EXISTS (SELECT FROM invited_to t WHERE t.rebuilder = $%d AND $%d IN ('', t.suite) AND $%d IN ('', t.architecture))",
			f.Rebuilder, f.Suite, f.Architecture)
		format := invitationsFirst
		if hasFilters {
			format = listingFirst
		}
		c.args = append(c.args, f.Rebuilder)
		from = fmt.Sprintf(format, len(c.args), from)
	}
	c.args = append(c.args, limit)
	return r.queryListed(ctx, fmt.Sprintf("%s%s ORDER BY opened_at DESC, id DESC LIMIT $%d", from, c.where(), len(c.args)), c.args...)
}

// Two query plans for the releases that one rebuilder was invited to. The format arguments
// are the number of the rebuilder's parameter and the view to read. invitationsFirst is for
// a query that otherwise filters at most by time and by LastTries. With other filters,
// listingFirst starts from the view, in order to use its indexes. Left to choose, the
// planner would read all of the rebuilder's invitations.
const (
	invitationsFirst = `(
		SELECT i.release AS id, l.suite, l.source, l.version, l.architecture, l.state, i.opened_at, l.deadline, l.followed
		  FROM invitations i JOIN %[2]s l ON l.id = i.release WHERE i.rebuilder = $%[1]d) mine`
	listingFirst = `(
		SELECT l.* FROM %[2]s l
		 WHERE (SELECT true FROM invitations i WHERE (i.rebuilder, i.opened_at, i.release) = ($%[1]d, l.opened_at, l.id))
		   AND l.opened_at <= (SELECT max(opened_at) FROM invitations WHERE rebuilder = $%[1]d)) mine`
)

// Parts returns, for each of releases, "any" if it builds only the architecture-dependent
// packages of a Debian source, "all" if it builds only the architecture-independent ones,
// and otherwise "".
func (r *Reader) Parts(ctx context.Context, releases []attest.Digest) (map[attest.Digest]string, error) {
	const doing = "reading which packages releases build"
	rows, err := r.pool.Query(ctx, `SELECT release, part FROM parts WHERE release = ANY($1)`, column(releases))
	if err != nil {
		return nil, wrap(doing, err)
	}
	parts := map[attest.Digest]string{}
	var release attest.Digest
	var part string
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &part}, func() error {
		parts[release] = part
		return nil
	})
	return parts, wrap(doing, err)
}

// NextDeadlines lists at most limit releases that are open, in the order of their deadlines.
func (r *Reader) NextDeadlines(ctx context.Context, limit int) ([]coordinator.Listed, error) {
	return r.queryListed(ctx, `listing WHERE state IN ('building', 'held') ORDER BY deadline LIMIT $1`, limit)
}

// queryListed returns summaries of releases. from is the query's text after FROM.
func (r *Reader) queryListed(ctx context.Context, from string, args ...any) ([]coordinator.Listed, error) {
	// Plan the query for each call, because the best index depends on the argument values.
	args = append([]any{pgx.QueryExecModeCacheDescribe}, args...)
	rows, err := r.pool.Query(ctx, `
		SELECT id, suite, source, version, architecture, state, opened_at, deadline, (SELECT policy FROM release_policies WHERE release = id)
		  FROM `+from, args...)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Listed, error) {
		var l coordinator.Listed
		err := row.Scan(digest{&l.Release}, &l.Suite, &l.Source, &l.Version, &l.Architecture, &l.State, timestamp{&l.Opened}, timestamp{&l.Deadline}, digest{&l.Policy})
		return l, err
	})
	if err == nil {
		err = markStolen(ctx, r, found, func(l *coordinator.Listed) (attest.Digest, *bus.State) { return l.Release, &l.State })
	}
	return found, wrap("looking for releases", err)
}

// Counts returns how many releases of each suite are in each state.
func (r *Reader) Counts(ctx context.Context) (map[string]map[bus.State]int, error) {
	return r.sumCounts(ctx, "release_counts")
}

// sumCounts sums the counts in the relation from by suite and state. It counts releases that
// needed a stolen key under [bus.StateStolen].
func (r *Reader) sumCounts(ctx context.Context, from string) (map[string]map[bus.State]int, error) {
	rows, err := r.pool.Query(ctx, `SELECT suite, state, sum(n)::bigint FROM `+from+` GROUP BY suite, state HAVING sum(n) <> 0`)
	if err != nil {
		return nil, wrap("counting releases", err)
	}
	counts := map[string]map[bus.State]int{}
	var suite string
	var state bus.State
	var n int
	_, err = pgx.ForEachRow(rows, []any{&suite, &state, &n}, func() error {
		if counts[suite] == nil {
			counts[suite] = map[bus.State]int{}
		}
		counts[suite][state] = n
		return nil
	})
	if err == nil {
		err = r.countStolen(ctx, counts)
	}
	return counts, wrap("counting releases", err)
}

// Policies returns the signed policies, newest first.
func (r *Reader) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	rows, err := r.pool.Query(ctx, `SELECT envelope FROM policies ORDER BY serial DESC`)
	found, err := collect(rows, err, scanEnvelope)
	return found, wrap("reading policies", err)
}

// Sets returns the artifact lists that were built for a release, by set digest. It returns
// none while the release's digests are still secret (under embargo).
func (r *Reader) Sets(ctx context.Context, release attest.Digest) (map[attest.Digest]attest.Artifacts, error) {
	doing := "reading the artifact sets of release " + release.Short()
	rows, err := r.pool.Query(ctx, `SELECT list FROM sets WHERE release = $1`, release[:])
	lists, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil {
		return nil, wrap(doing, err)
	}
	sets := make(map[attest.Digest]attest.Artifacts, len(lists))
	for _, list := range lists {
		artifacts, err := attest.ParseArtifacts(list)
		if err != nil {
			return nil, wrap(doing, err)
		}
		sets[attest.SHA256(list)] = artifacts
	}
	return sets, nil
}

// Certificate returns the binary form of the OpenPGP or X.509 signing certificate with the
// given fingerprint.
func (r *Reader) Certificate(ctx context.Context, fingerprint string) ([]byte, error) {
	return r.queryBytes(ctx, "reading certificate "+fingerprint, `SELECT certificate FROM certificates WHERE fingerprint = $1`, fingerprint)
}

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

// Queued returns up to limit requests that match f and wait for their first release. They
// are ordered by architecture, and then by their position in its queue; requests without a
// position come first. If f.Digest is set, that request is returned even if it has ended
// without a release. If f.Ended is set, Queued returns requests that ended without a
// release instead.
func (r *Reader) Queued(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error) {
	if f.Ended {
		return r.endedRequests(ctx, f, limit)
	}
	// The column wanted is true while a request waits to be opened. f.After ($6) is the
	// cursor for paging. If it is zero or no longer queued, the result starts at the
	// beginning.
	//
	// Computing the positions sorts the whole queue, so the query does it once, and only if
	// a request matches. The full join prevents a nested loop over two long lists; the
	// condition on suite then drops the positions of requests that do not match. The query
	// is planned for each call.
	rows, err := r.pool.Query(ctx, `
		WITH found AS MATERIALIZED (
		     SELECT * FROM unopened
		      WHERE (request = $1::bytea OR $1::bytea IS NULL AND wanted) AND ($2 = '' OR starts_with(encode(request, 'hex'), $2))
		        AND $3 IN ('', suite) AND $4 IN ('', source) AND $5 IN ('', version)),
		     places AS MATERIALIZED (SELECT * FROM queue WHERE EXISTS (SELECT FROM found))
		SELECT request, suite, source, version, architecture, publisher, build, stored_at, wanted, withdrawn, paused, reason,
		       COALESCE(position, 0), COALESCE(length, 0)
		  FROM found FULL JOIN places USING (request, architecture)
		 WHERE COALESCE(suite, '') <> ''
		   AND COALESCE((architecture, COALESCE(position, 0)) > (SELECT architecture, position FROM places WHERE request = $6::bytea), true)
		 ORDER BY architecture, COALESCE(position, 0), request LIMIT $7`,
		pgx.QueryExecModeCacheDescribe, nullable(f.Digest), f.Prefix, f.Suite, f.Source, f.Version, nullable(f.After), limit)
	found, err := collect(rows, err, scanUnopened)
	return found, wrap("reading the queue", err)
}

// endedRequests returns up to limit requests that match f and have ended without a release,
// newest first.
func (r *Reader) endedRequests(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT request, suite, source, version, architecture, publisher, build, stored_at, wanted, withdrawn, paused, reason, 0, 0
		  FROM unopened
		 WHERE NOT wanted AND ($1::bytea IS NULL OR request = $1::bytea) AND starts_with(encode(request, 'hex'), $2)
		   AND $3 IN ('', suite) AND $4 IN ('', source) AND $5 IN ('', version)
		   AND COALESCE((stored_at, request) < (SELECT stored_at, request FROM unopened WHERE request = $6::bytea), true)
		 ORDER BY stored_at DESC, request DESC LIMIT $7`,
		pgx.QueryExecModeCacheDescribe, nullable(f.Digest), f.Prefix, f.Suite, f.Source, f.Version, nullable(f.After), limit)
	found, err := collect(rows, err, scanUnopened)
	return found, wrap("reading the requests that were never opened", err)
}

func scanUnopened(row pgx.CollectableRow) (q backlog.Request, err error) {
	err = row.Scan(digest{&q.Digest}, &q.Suite, &q.Source, &q.Version, &q.Architecture, &q.Publisher, &q.Part, timestamp{&q.Stored},
		&q.Waits, &q.Withdrawn, &q.Paused, &q.Ended, &q.Position, &q.Length)
	return q, err
}

// Queues returns a summary of each architecture's queue that is not empty. It ignores
// paused requests.
func (r *Reader) Queues(ctx context.Context) ([]backlog.Summary, error) {
	rows, err := r.pool.Query(ctx, `SELECT architecture, count(*), min(stored_at) FROM unopened WHERE wanted AND NOT paused GROUP BY 1 ORDER BY 1`)
	queues, err := collect(rows, err, func(row pgx.CollectableRow) (s backlog.Summary, err error) {
		err = row.Scan(&s.Architecture, &s.Length, timestamp{&s.Oldest})
		return s, err
	})
	return queues, wrap("measuring the queue", err)
}

// LateDissent returns up to limit logged or signed releases with dissent that is at most
// maxAge old, most recent first, and the total number of such releases. Dissent is a vote
// for other files than the decided ones. It is included whether it arrived after the
// decision, or the policy tolerated it.
func (r *Reader) LateDissent(ctx context.Context, maxAge time.Duration, limit int) (newest []coordinator.LateDissent, count int, err error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release, source, version, architecture, array_agg(rebuilder ORDER BY rebuilder), count(*) OVER ()
		  FROM late_dissent WHERE at > $1
		 GROUP BY release, source, version, architecture
		 ORDER BY max(at) DESC, release LIMIT $2`, time.Now().Add(-maxAge), limit)
	newest, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.LateDissent, error) {
		var d coordinator.LateDissent
		err := row.Scan(digest{&d.Release}, &d.Source, &d.Version, &d.Architecture, &d.Rebuilders, &count)
		return d, err
	})
	return newest, count, wrap("reading dissent", err)
}
