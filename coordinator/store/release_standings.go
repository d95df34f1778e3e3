package store

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// rankedPackage is a package whose standing is being computed. The standing is the result
// that the dashboard shows for the package's newest version. It is derived from that
// version's tries ([pkgstatus.Try]), one for each request to build it. Besides this result,
// the database derives a rating (the column rated), which also says whether the version was
// reproduced.
type rankedPackage struct {
	suite, source, architecture string

	order    func(a, b string) int
	changed  attest.Digest   // one of its releases that has changed
	versions []string        // candidates for the newest version, in ascending order
	counted  []pkgstatus.Try // the tries that count for the last of versions
	rerated  bool            // its rating (the column rated) has changed, but not its releases or result
}

func (p *rankedPackage) lastVersion() string { return p.versions[len(p.versions)-1] }

// Rank updates the standings of packages, and then their published versions, which are the
// versions that users get. Each step processes up to limit changed releases, and is skipped
// while another replica runs it. Rank returns the larger of the two steps' counts.
func (w *Writer) Rank(ctx context.Context, limit int) (n int, err error) {
	newest, err := w.rankNewest(ctx, limit)
	if err != nil {
		return 0, err
	}
	published, err := w.rankPublished(ctx, limit)
	return max(newest, published), err
}

// rankNewest is the part of [Writer.Rank] that updates the standings. It takes up to limit
// releases from the table unranked, which lists the releases whose package may have another
// standing now, and returns their number.
func (w *Writer) rankNewest(ctx context.Context, limit int) (n int, err error) {
	err = w.txAsync(ctx, "finding the newest versions of packages", func(tx pgx.Tx) error {
		n = 0
		var locked bool
		if err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtext('reprosign.standings'))`).Scan(&locked); err != nil || !locked {
			return err
		}
		rows, err := tx.Query(ctx, `DELETE FROM unranked WHERE ctid = ANY(ARRAY(SELECT ctid FROM unranked LIMIT $1)) RETURNING release`, limit)
		changed, err := collect(rows, err, scanDigest)
		n = len(changed)
		if err != nil || n == 0 {
			return err
		}
		packages, err := loadVersions(ctx, tx, changed)
		if err != nil {
			return err
		}
		// If no try of a version counts, because all are withdrawn, fall back to the
		// version before it.
		for pending := slices.Clone(packages); len(pending) > 0; {
			tries, err := w.loadTries(ctx, tx, pending)
			if err != nil {
				return err
			}
			for i, p := range pending {
				p.counted = pkgstatus.Counted(tries[i])
			}
			// A package is done if it has tries that count, or no earlier version. The
			// others drop their last version for the next round.
			pending = slices.DeleteFunc(pending, func(p *rankedPackage) bool { return len(p.counted) > 0 || len(p.versions) == 1 })
			for _, p := range pending {
				p.versions = p.versions[:len(p.versions)-1]
			}
		}
		return writeStandings(ctx, tx, packages)
	})
	return n, err
}

// loadVersions returns the distinct packages of releases, each with all its versions in
// ascending order.
func loadVersions(ctx context.Context, tx pgx.Tx, releases []attest.Digest) ([]*rankedPackage, error) {
	rows, err := tx.Query(ctx, `
		SELECT p.suite, p.source, p.architecture, p.id,
		       ARRAY(SELECT DISTINCT l.version FROM listing l WHERE (l.source, l.suite, l.architecture) = (p.source, p.suite, p.architecture)),
		       (SELECT q.envelope FROM openings o JOIN requests q ON q.digest = o.request WHERE o.id = p.id)
		  FROM (SELECT DISTINCT ON (suite, source, architecture) suite, source, architecture, id FROM listing WHERE id = ANY($1)) p`, column(releases))
	return collect(rows, err, func(row pgx.CollectableRow) (*rankedPackage, error) {
		var p rankedPackage
		var request attest.Request
		if err := row.Scan(&p.suite, &p.source, &p.architecture, digest{&p.changed}, &p.versions, asPayload(&request, attest.ParseRequest)); err != nil {
			return nil, err
		}
		p.order = pkgstatus.Order(request.Recipe.Backend)
		slices.SortFunc(p.versions, p.order)
		return &p, nil
	})
}

// packageColumns returns packages as parallel arrays for unnest.
func packageColumns(packages []*rankedPackage) (suites, sources, architectures []string) {
	for _, p := range packages {
		suites = append(suites, p.suite)
		sources = append(sources, p.source)
		architectures = append(architectures, p.architecture)
	}
	return suites, sources, architectures
}

// loadTries returns, for each of packages in order, the tries of its last version. It
// includes only the last attempt of each request, and omits withdrawn requests and logged
// releases with a withdrawn file.
func (w *Writer) loadTries(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) ([][]pkgstatus.Try, error) {
	suites, sources, architectures := packageColumns(packages)
	var versions []string
	for _, p := range packages {
		versions = append(versions, p.lastVersion())
	}
	// The last two columns say whether a rebuilder built other files or cast two votes
	// (views has each rebuilder's outcome), and whether the release has expired or is in
	// conflict although its builds all gave the same files.
	rows, err := tx.Query(ctx, `
		SELECT u.number, t.id, t.opened_at, t.policy, t.envelope, t.state, t.wanted, COALESCE(t.views && '{differs,equivocated}', false),
		       t.state IN ('conflict', 'expired') AND (SELECT count(DISTINCT s.set_digest) = 1 FROM statements s WHERE s.release = t.id)
		  FROM unnest($1::text[], $2::text[], $3::text[], $4::text[]) WITH ORDINALITY AS u (suite, source, architecture, version, number)
		 CROSS JOIN LATERAL (
		       SELECT o.id, o.opened_at, o.policy, o.leaf, q.envelope, r.state, r.views, p.wanted
		         FROM listing l
		         JOIN openings o ON o.id = l.id
		         JOIN releases r ON r.id = l.id
		         JOIN requests q ON q.digest = o.request
		         JOIN request_progress p ON p.request = o.request AND p.attempts = o.attempt
		        WHERE (l.source, l.version, l.suite, l.architecture) = (u.source, u.version, u.suite, u.architecture) AND NOT p.withdrawn
		          AND (r.logged_at IS NULL OR NOT EXISTS (SELECT FROM covered_artifacts c WHERE c.release = l.id))
		        ORDER BY o.leaf) t
		 ORDER BY u.number, t.leaf`, suites, sources, architectures, versions)
	if err != nil {
		return nil, err
	}
	tries := make([][]pkgstatus.Try, len(packages))
	var number int
	var t pkgstatus.Try
	var request attest.Request
	var state bus.State
	var willRetry, differs bool
	columns := []any{
		&number, digest{&t.Release}, timestamp{&t.Opened}, digest{&t.Policy}, asPayload(&request, attest.ParseRequest), &state, &willRetry, &differs, &t.RebuildsAgree,
	}
	_, err = pgx.ForEachRow(rows, columns, func() error {
		t.Version = versions[number-1]
		t.Result = resultOf(state, willRetry, differs)
		t.Signed = state == bus.StateSigned
		t.Recipe = request.Recipe
		t.Claimed = !request.Claim.IsZero()
		t.MeasuresPublished = policy.MeasuresPublished(request)
		tries[number-1] = append(tries[number-1], t)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, ofPackage := range tries {
		for i := range ofPackage {
			ofPackage[i].Insecure, err = w.isInsecure(ctx, tx, ofPackage[i].Policy)
			if err != nil {
				return nil, err
			}
		}
	}
	return tries, nil
}

// resultOf returns the result of the last attempt at a request. willRetry means that
// another attempt will be opened. The result is then Waiting, because it is still secret
// whether builds differ. It is also Waiting for any attempt that is not logged, signed,
// expired or in conflict.
func resultOf(state bus.State, willRetry, differs bool) pkgstatus.Result {
	switch {
	case state == bus.StateLogged || state == bus.StateSigned:
		return pkgstatus.Equal
	case willRetry || state != bus.StateConflict && state != bus.StateExpired:
		return pkgstatus.Waiting
	case differs:
		return pkgstatus.Differs
	}
	return pkgstatus.Failed
}

// writeStandings stores the standings of packages. If any has changed, it adds the
// reproducibility rate to its history. It also records a change of one release in each
// affected suite, which tells readers that their cached lists are stale.
func writeStandings(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) error {
	b := &pgx.Batch{}
	changed := map[string]attest.Digest{}
	for _, p := range packages {
		queueStanding(b, p).Query(func(rows pgx.Rows) error {
			if !rows.Next() {
				return nil
			}
			changed[p.suite] = p.changed
			return rows.Scan(&p.rerated)
		})
	}
	if err := send(ctx, tx, b); err != nil || len(changed) == 0 {
		return err
	}
	b = &pgx.Batch{}
	recordRate(b, "rate_history", newestRate)
	// The lists for rebuilderd's clients are cached until this time changes. A late vote or
	// a later try can change a file's rating without changing its row in the table
	// packages, so advance the time here.
	exec(b, `
		UPDATE package_list SET changed_at = GREATEST(date_trunc('second', clock_timestamp()), changed_at + interval '1 second')
		 WHERE $1`, slices.ContainsFunc(packages, func(p *rankedPackage) bool { return p.rerated }))
	recordListChanges(b, slices.Collect(maps.Values(changed)))
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, topicStandings)
}

// newestRate is a query for the reproducibility rate of the newest versions.
const newestRate = `
	SELECT COALESCE(sum(n) FILTER (WHERE rated = 'reproduced'), 0)::bigint AS reproduced, COALESCE(sum(n), 0)::bigint AS packages
	  FROM standing_counts WHERE rated <> 'built-once'`

// recordRate adds statements to b that append the result of rateQuery to historyTable, if
// it differs from the last entry. They also thin out entries that are older than 30 days to
// the last of each day. The very first entry is kept, because the chart begins with it.
func recordRate(b *pgx.Batch, historyTable, rateQuery string) {
	exec(b, `
		INSERT INTO `+historyTable+`
		SELECT date_trunc('second', clock_timestamp()), reproduced, packages FROM (`+rateQuery+`) rate
		 WHERE ARRAY[reproduced, packages] <> COALESCE((SELECT ARRAY[reproduced, packages] FROM `+historyTable+` ORDER BY at DESC LIMIT 1), '{0,0}')
		    ON CONFLICT (at) DO UPDATE SET reproduced = EXCLUDED.reproduced, packages = EXCLUDED.packages`)
	exec(b, `
		DELETE FROM `+historyTable+` WHERE at = ANY(ARRAY(
		       SELECT at FROM (SELECT at, lag(at) OVER (ORDER BY at) AS previous, lead(at) OVER (ORDER BY at) AS next
		                         FROM `+historyTable+` WHERE at < now() - interval '30 days') past
		        WHERE previous IS NOT NULL AND (at AT TIME ZONE 'UTC')::date = (next AT TIME ZONE 'UTC')::date))`)
}

// topicStandings wakes dashboards, which reload after any notification.
const topicStandings coordinator.Topic = "standings"

// queueStanding adds a statement to b that stores the standing of p, or deletes it if no
// try counts. The statement returns a row if it changes anything. That row is true if the
// rating has changed while the releases and the result have not.
func queueStanding(b *pgx.Batch, p *rankedPackage) *pgx.QueuedQuery {
	if len(p.counted) == 0 {
		return b.Queue(`DELETE FROM standings WHERE (source, suite, architecture) = ($1, $2, $3) RETURNING false`, p.source, p.suite, p.architecture)
	}
	var releases []attest.Digest
	signed, insecure := true, false
	for _, t := range p.counted {
		releases = append(releases, t.Release)
		signed = signed && t.Signed
		insecure = insecure || t.Insecure
	}
	// pkgstatus.Counted has sorted the tries worst first. A trigger computes the column
	// rated.
	worst := p.counted[0]
	return b.Queue(`
		INSERT INTO standings AS s (source, suite, architecture, version, result, release, opened_at, releases, signed, insecure)
		VALUES ($1, $2, $3, $4, $5, $6::bytea, $7, $8, $9, $10)
		ON CONFLICT (source, suite, architecture) DO UPDATE
		   SET version = EXCLUDED.version, result = EXCLUDED.result, release = EXCLUDED.release, opened_at = EXCLUDED.opened_at,
		       releases = EXCLUDED.releases, signed = EXCLUDED.signed, insecure = EXCLUDED.insecure
		 WHERE (s.result, s.releases, s.signed, s.rated) <> (EXCLUDED.result, EXCLUDED.releases, EXCLUDED.signed, EXCLUDED.rated)
		RETURNING EXISTS (SELECT FROM standings old
		                   WHERE (old.source, old.suite, old.architecture, old.releases, old.result) = (s.source, s.suite, s.architecture, s.releases, s.result)
		                     AND old.rated <> s.rated)`,
		p.source, p.suite, p.architecture, p.lastVersion(),
		worst.Result.String(), worst.Release[:], worst.Opened.Time(), column(releases), signed, insecure)
}

// isInsecure reports whether the stored policy with the digest d is marked as insecure. It
// caches the result.
func (w *Writer) isInsecure(ctx context.Context, q querier, d attest.Digest) (bool, error) {
	if cached, known := w.insecureByPolicy.Load(d); known {
		return cached == true, nil
	}
	rows, err := q.Query(ctx, `SELECT envelope FROM policies WHERE digest = $1`, d[:])
	if err != nil {
		return false, err
	}
	e, err := pgx.CollectExactlyOneRow(rows, scanEnvelope)
	if err != nil {
		return false, err
	}
	marked, err := pkgstatus.Insecure(e)
	if err == nil {
		w.insecureByPolicy.Store(d, marked)
	}
	return marked, err
}

// publishedRate is a query for the reproducibility rate of the published versions. A
// package's published version is the one that users get (see [pkgstatus.Published]). The
// query returns no row while the table unrated has rows, because the counts are then out of
// date.
const publishedRate = `
	SELECT COALESCE(sum(n) FILTER (WHERE rated = 'reproduced'), 0)::bigint AS reproduced, COALESCE(sum(n), 0)::bigint AS packages
	  FROM published_counts WHERE rated IN ('reproduced', 'not-reproduced', 'publisher-differs', 'failed')
	HAVING NOT EXISTS (SELECT FROM unrated)`

// rankPublished takes up to limit releases from the table unrated, updates the published
// versions of their packages, and returns the number of releases. That table lists the
// releases whose package may have another published version now. Only one replica runs
// rankPublished at a time; the others return 0.
func (w *Writer) rankPublished(ctx context.Context, limit int) (n int, err error) {
	err = w.txAsync(ctx, "finding the published versions of packages", func(tx pgx.Tx) error {
		n = 0
		var locked bool
		if err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtext('reprosign.published'))`).Scan(&locked); err != nil || !locked {
			return err
		}
		rows, err := tx.Query(ctx, `DELETE FROM unrated WHERE ctid = ANY(ARRAY(SELECT ctid FROM unrated LIMIT $1)) RETURNING release`, limit)
		changed, err := collect(rows, err, scanDigest)
		n = len(changed)
		if err != nil || n == 0 {
			return err
		}
		packages, err := loadVersions(ctx, tx, changed)
		if err != nil {
			return err
		}
		published, err := w.findPublished(ctx, tx, packages)
		if err != nil {
			return err
		}
		return writePublished(ctx, tx, packages, published)
	})
	return n, err
}

// findPublished returns the published version of each package, in the same order.
func (w *Writer) findPublished(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) ([]pkgstatus.Published, error) {
	facts, err := loadOffered(ctx, tx, packages)
	if err != nil {
		return nil, err
	}
	// Most packages need only the tries (the releases) of their newest version, so load
	// these in one query. Other versions are loaded on demand.
	newest, err := w.loadTries(ctx, tx, packages)
	if err != nil {
		return nil, err
	}
	published := make([]pkgstatus.Published, len(packages))
	for i, p := range packages {
		facts[i].Versions = p.versions
		facts[i].Order = p.order
		facts[i].Tries = func(version string) ([]pkgstatus.Try, error) {
			if version == p.lastVersion() {
				return newest[i], nil
			}
			earlier := rankedPackage{suite: p.suite, source: p.source, architecture: p.architecture, versions: []string{version}}
			tries, err := w.loadTries(ctx, tx, []*rankedPackage{&earlier})
			if err != nil {
				return nil, err
			}
			return tries[0], nil
		}
		published[i], err = facts[i].Published()
		if err != nil {
			return nil, err
		}
	}
	return published, nil
}

// loadOffered returns, for each of packages in order, the versions that indexes list and
// the previously stored published version.
func loadOffered(ctx context.Context, tx pgx.Tx, packages []*rankedPackage) ([]pkgstatus.Package, error) {
	suites, sources, architectures := packageColumns(packages)
	rows, err := tx.Query(ctx, `
		SELECT ARRAY(SELECT v.version FROM offered_versions v
		              WHERE (v.source, v.suite) = (u.source, u.suite) AND v.architecture IN (u.architecture, 'all', 'any')),
		       EXISTS (SELECT FROM offered_indexes x WHERE x.suite = u.suite),
		       COALESCE(p.version, ''), COALESCE(p.result, ''), p.releases, COALESCE(p.insecure, false)
		  FROM unnest($1::text[], $2::text[], $3::text[]) WITH ORDINALITY AS u (suite, source, architecture, number)
		  LEFT JOIN published_versions p USING (source, suite, architecture)
		 ORDER BY u.number`, suites, sources, architectures)
	return collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Package, error) {
		var p pkgstatus.Package
		var releases [][]byte
		err := row.Scan(&p.Offered, &p.HasIndex, &p.Before.Version, &p.Before.Rating, &releases, &p.Before.Insecure)
		p.Before.Releases = asDigests(releases)
		return p, err
	})
}

func asDigests(values [][]byte) []attest.Digest {
	var digests []attest.Digest
	for _, value := range values {
		digests = append(digests, attest.Digest(value))
	}
	return digests
}

// writePublished stores the published version of each package, and adds the rate to its
// history if [publishedRate] yields a new one. For each suite in which something changed,
// it records a change of one release, which tells readers that their cached lists are
// stale.
func writePublished(ctx context.Context, tx pgx.Tx, packages []*rankedPackage, published []pkgstatus.Published) error {
	b := &pgx.Batch{}
	changed := map[string]attest.Digest{}
	for i, p := range packages {
		queuePublished(b, p, published[i]).Query(func(rows pgx.Rows) error {
			if rows.Next() {
				changed[p.suite] = p.changed
			}
			return nil
		})
	}
	recordRate(b, "published_history", publishedRate)
	if err := send(ctx, tx, b); err != nil || len(changed) == 0 {
		return err
	}
	b = &pgx.Batch{}
	recordListChanges(b, slices.Collect(maps.Values(changed)))
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, topicStandings)
}

// queuePublished adds a statement to b that stores v as the published version of p. If v
// has neither a version nor a refused release, the statement deletes the row instead. It
// returns a row if it changes anything.
func queuePublished(b *pgx.Batch, p *rankedPackage, v pkgstatus.Published) *pgx.QueuedQuery {
	if v.Version == "" && v.Refused.IsZero() {
		return b.Queue(`DELETE FROM published_versions WHERE (source, suite, architecture) = ($1, $2, $3) RETURNING true`, p.source, p.suite, p.architecture)
	}
	var refused []byte
	if !v.Refused.IsZero() {
		refused = v.Refused[:]
	}
	// The row refers to v.Releases[0], the worst of the releases that determine the rating.
	// A withdrawn version has none, so its row refers to the version's last release.
	return b.Queue(`
		INSERT INTO published_versions AS p (source, suite, architecture, version, result, releases, insecure, refused, refused_because, release, opened_at)
		SELECT $1, $2, $3, $4, $5, COALESCE($6::bytea[], '{}'), $7, $8::bytea, $9, l.id, l.opened_at
		  FROM (SELECT) one
		  LEFT JOIN LATERAL (
		       SELECT id, opened_at FROM listing
		        WHERE (source, suite, architecture, version) = ($1, $2, $3, $4) AND (id = ($6::bytea[])[1] OR $5 = 'withdrawn')
		        ORDER BY opened_at DESC, id DESC LIMIT 1) l ON true
		ON CONFLICT (source, suite, architecture) DO UPDATE
		   SET version = EXCLUDED.version, result = EXCLUDED.result, releases = EXCLUDED.releases, insecure = EXCLUDED.insecure,
		       refused = EXCLUDED.refused, refused_because = EXCLUDED.refused_because, release = EXCLUDED.release, opened_at = EXCLUDED.opened_at
		 WHERE p IS DISTINCT FROM EXCLUDED
		RETURNING true`,
		p.source, p.suite, p.architecture, v.Version, string(v.Rating), column(v.Releases), v.Insecure, refused, string(v.RefusedBecause))
}
