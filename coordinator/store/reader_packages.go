package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// conditions collects the parts of a WHERE clause with their arguments.
type conditions struct {
	parts []string
	args  []any
}

// add adds a condition with its arguments. Each %d in condition is replaced by the
// placeholder number of the corresponding argument.
func (c *conditions) add(condition string, args ...any) {
	numbers := make([]any, len(args))
	for i, a := range args {
		c.args = append(c.args, a)
		numbers[i] = len(c.args)
	}
	c.parts = append(c.parts, fmt.Sprintf(condition, numbers...))
}

// equal adds an equality condition for each pair of column name and value. It skips pairs
// whose value is empty.
func (c *conditions) equal(pairs ...[2]string) {
	for _, column := range pairs {
		if column[1] != "" {
			c.add(column[0]+" = $%d", column[1])
		}
	}
}

// where returns the WHERE clause, or "" if there are no conditions.
func (c *conditions) where() string {
	if len(c.parts) == 0 {
		return ""
	}
	return " WHERE " + strings.Join(c.parts, " AND ")
}

// publishedRating is an SQL expression for a row p of the table packages. If p belongs to
// the published version of its source, it gives that version's rating, which says whether
// the version was reproduced. Otherwise it gives an empty string.
const publishedRating = `COALESCE((SELECT v.rated FROM published_versions v
	WHERE (v.source, v.suite) = (p.source, p.suite) AND (p.release = v.release OR p.release = ANY(v.releases))), '')`

// Packages returns up to limit packages that match f, ordered by name and id.
func (r *Reader) Packages(ctx context.Context, f coordinator.PackageFilter, limit int) ([]coordinator.PackageView, error) {
	var c conditions
	c.equal([2]string{"suite", f.Suite}, [2]string{"source", f.Source}, [2]string{"file", f.File}, [2]string{"package", f.Name},
		[2]string{"version", f.Version}, [2]string{"architecture", f.Architecture})
	if f.Newest {
		c.add("newest")
	}
	if f.Published {
		c.add(publishedRating + " <> ''")
	}
	order, comparison := "package, id", ">"
	if f.Reverse {
		order, comparison = "package DESC, id DESC", "<"
	}
	if f.After != (coordinator.PackagePosition{}) {
		c.add("(package, id) "+comparison+" ($%d, $%d)", f.After.Name, f.After.ID)
	}
	where := c.where()
	c.args = append(c.args, limit)
	rows, err := r.pool.Query(ctx, fmt.Sprintf(`
		SELECT id, release, suite, source, file, kind, package, version, architecture, result, sha256, opened_at, newest, state,
		       (SELECT policy FROM release_policies r WHERE r.release = p.release),
		       COALESCE((SELECT s.result FROM standings s WHERE (s.source, s.suite) = (p.source, p.suite) AND p.release = ANY(s.releases)), ''),
		       `+publishedRating+`
		  FROM packages p%s ORDER BY %s LIMIT $%d`, where, order, len(c.args)), c.args...)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.PackageView, error) {
		var p coordinator.PackageView
		err := row.Scan(&p.ID, digest{&p.Release}, &p.Suite, &p.Source, &p.File, &p.Kind, &p.Name, &p.Version, &p.Architecture,
			&p.Result, digest{&p.SHA256}, timestamp{&p.Opened}, &p.Newest, &p.State, digest{&p.Policy}, &p.Counted, &p.Published)
		return p, err
	})
	if err == nil {
		err = markStolen(ctx, r, found, func(p *coordinator.PackageView) (attest.Digest, *bus.State) { return p.Release, &p.State })
	}
	return found, wrap("listing packages", err)
}

// DifferingFile returns the newest release in which a rebuilder or the publisher built a
// file with the given SHA-256 that is not an agreed file. In a release without a logged
// decision, no file is agreed. It returns [coordinator.ErrNotFound] if there is no such
// file, or if it is not public yet.
func (r *Reader) DifferingFile(ctx context.Context, sha256 attest.Digest) (coordinator.FoundFile, error) {
	var f coordinator.FoundFile
	err := r.pool.QueryRow(ctx, `
		SELECT d.release, d.name, d.set_digest FROM differing_files d JOIN listing l ON l.id = d.release
		 WHERE d.sha256 = $1 ORDER BY l.opened_at DESC, d.set_digest DESC LIMIT 1`, sha256[:]).Scan(digest{&f.Release}, &f.Name, digest{&f.Set})
	return f, wrap("looking for a file that differs", err)
}

// Published returns the files of the publisher's claim, the digests of its own build of a
// release. It returns none while the release's digests are secret, if the files were not
// public before the builds, or if the claim does not list individual files.
func (r *Reader) Published(ctx context.Context, release attest.Digest) (attest.Artifacts, error) {
	doing := "reading the published files of release " + release.Short()
	rows, err := r.pool.Query(ctx, `SELECT files FROM published WHERE release = $1`, release[:])
	lists, err := collect(rows, err, pgx.RowTo[[]byte])
	if err != nil || len(lists) == 0 {
		return nil, wrap(doing, err)
	}
	files, err := attest.ParseArtifacts(lists[0])
	return files.Files(), wrap(doing, err)
}

// NamesLike returns up to limit package names that begin with start, ignoring case.
func (r *Reader) NamesLike(ctx context.Context, start string, limit int) ([]string, error) {
	const rowsPerName = 8 // a package has a row for each suite and architecture, usually at most this many
	// chr(1114111) is the highest code point, so the range has the names with this prefix.
	rows, err := r.pool.Query(ctx, `
		SELECT package FROM packages
		 WHERE newest AND lower(package) COLLATE "C" >= lower($1) COLLATE "C" AND lower(package) COLLATE "C" < (lower($1) || chr(1114111)) COLLATE "C"
		 ORDER BY lower(package) COLLATE "C" LIMIT $2`, start, rowsPerName*limit)
	found, err := collect(rows, err, pgx.RowTo[string])
	found = slices.Compact(found)
	return found[:min(len(found), limit)], wrap("looking for similar names", err)
}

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

// PublishedCounts counts the packages by suite and by the rating of their published
// version, which says whether that version was reproduced. Counts for days on or after
// since are also split by day; earlier ones have a zero Day. A package has no rating if it
// has no published version, but only a release that was refused.
func (r *Reader) PublishedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT suite, CASE WHEN day >= $1::date THEN day END, rated, refused, insecure, sum(n)::bigint
		  FROM published_counts GROUP BY 1, 2, 3, 4, 5`, since)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Count, error) {
		var c pkgstatus.Count
		var day *time.Time
		err := row.Scan(&c.Suite, &day, &c.Rated, &c.Refused, &c.Insecure, &c.N)
		if day != nil {
			c.Day = *day
		}
		return c, err
	})
	return found, wrap("counting published packages", err)
}

// PublishedHistory is like [Reader.RateHistory], but for the reproducibility rate of the
// published versions.
func (r *Reader) PublishedHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error) {
	return r.rateHistory(ctx, "published_history", steps)
}

// PublishedVersions returns up to limit packages with their published versions, ordered by
// source, suite and architecture.
func (r *Reader) PublishedVersions(ctx context.Context, f pkgstatus.PublishedFilter, limit int) ([]pkgstatus.PublishedVersion, error) {
	const doing = "listing the published versions of packages"
	var c conditions
	c.equal([2]string{"suite", f.Suite}, [2]string{"architecture", f.Architecture})
	if len(f.Sources) > 0 {
		c.add("source = ANY($%d)", f.Sources)
	}
	c.args = append(c.args, limit)
	rows, err := r.pool.Query(ctx, fmt.Sprintf(`
		SELECT suite, source, architecture, version, rated, release, releases, insecure, COALESCE((SELECT state FROM listing WHERE id = p.release), ''),
		       refused, refused_because, COALESCE((SELECT version FROM listing WHERE id = p.refused), '')
		  FROM published_versions p%s ORDER BY source, suite, architecture LIMIT $%d`, c.where(), len(c.args)), c.args...)
	type withState struct {
		pkgstatus.PublishedVersion

		state bus.State
	}
	found, err := collect(rows, err, func(row pgx.CollectableRow) (withState, error) {
		var v withState
		var releases [][]byte
		err := row.Scan(&v.Suite, &v.Source, &v.Architecture, &v.Version, &v.Rating, digest{&v.Release}, &releases, &v.Insecure, &v.state,
			digest{&v.Refused.Release}, &v.Refused.Rating, &v.Refused.Version)
		v.Releases = asDigests(releases)
		return v, err
	})
	if err != nil {
		return nil, wrap(doing, err)
	}
	err = markStolen(ctx, r, found, func(v *withState) (attest.Digest, *bus.State) { return v.Release, &v.state })
	versions := make([]pkgstatus.PublishedVersion, len(found))
	for i, v := range found {
		versions[i] = v.PublishedVersion
		versions[i].State = string(v.state)
	}
	return versions, wrap(doing, err)
}

// Reproductions returns whether each of releases was reproduced, which means that two
// builds agree, and that no later release contradicts them. The builds are those of two
// operators, or an operator's and the publisher's. It omits releases whose decision is not
// public.
func (r *Reader) Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error) {
	const doing = "reading whether releases were reproduced"
	// Planning the view takes far longer than reading it. The subquery hides the array's length
	// from the planner, which would otherwise make a new plan for each short array.
	rows, err := r.pool.Query(ctx, `
		SELECT release, comparison, unclaimed FROM reproductions
		 WHERE release = ANY(ARRAY(SELECT unnest($1::bytea[])))`, column(releases))
	if err != nil {
		return nil, wrap(doing, err)
	}
	all := make(map[attest.Digest]pkgstatus.Compared, len(releases))
	var release attest.Digest
	var c pkgstatus.Compared
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &c.Comparison, &c.Unclaimed}, func() error {
		all[release] = c
		return nil
	})
	return all, wrap(doing, err)
}

// RatedCounts counts all packages by suite, by their current result, and by how they are
// rated for the reproducibility rate. Counts for days on or after since are also split by
// day; earlier ones have a zero Day.
func (r *Reader) RatedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT suite, CASE WHEN day >= $1::date THEN day END, result, rated, signed, insecure, sum(n)::bigint
		  FROM rated_counts GROUP BY 1, 2, 3, 4, 5, 6`, since)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Count, error) {
		var c pkgstatus.Count
		var day *time.Time
		err := row.Scan(&c.Suite, &day, &c.Result, &c.Rated, &c.Signed, &c.Insecure, &c.N)
		if day != nil {
			c.Day = *day
		}
		return c, err
	})
	return found, wrap("counting packages", err)
}

// RateHistory samples the reproducibility rate at evenly spaced times from its first change
// to its last, oldest first. steps is the number of intervals. Each sample is the last
// change up to its time, and a change that several samples share is returned once.
func (r *Reader) RateHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error) {
	return r.rateHistory(ctx, "rate_history", steps)
}

// rateHistory implements [Reader.RateHistory] for the view named history.
func (r *Reader) rateHistory(ctx context.Context, history string, steps int) ([]pkgstatus.Rate, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT DISTINCT h.at, h.reproduced, h.packages
		  FROM (SELECT min(at) AS first, max(at) AS last FROM `+history+`) span
		 CROSS JOIN generate_series(0, $1::int) AS step
		 CROSS JOIN LATERAL (
		       SELECT * FROM `+history+`
		        WHERE at <= span.first + make_interval(secs => extract(epoch FROM span.last - span.first) * step / $1::int)
		        ORDER BY at DESC LIMIT 1) h
		 ORDER BY h.at`, steps)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Rate, error) {
		var rate pkgstatus.Rate
		err := row.Scan(timestamp{&rate.At}, &rate.Reproduced, &rate.Packages)
		return rate, err
	})
	return found, wrap("reading the history of the reproducibility rate", err)
}

// fileIsReproduced is the format string of an SQL condition that two builds agree on the
// file in a row of packages, and that no later release contradicts them. Its argument is
// the row's alias. In a partly compared release, that holds only for the files that the
// publisher has built too; unclaimed lists the others.
const fileIsReproduced = `(
	SELECT c.comparison = 'reproduced' OR c.comparison = 'partly-compared' AND %[1]s.file <> ALL (c.unclaimed)
	  FROM reproductions c WHERE c.release = %[1]s.release)`

// ExemptButReproduced returns up to limit exempt packages whose newest version is signed
// and reproduced, and their total number. A package is exempt if the admins let indexes
// list it, or one of its files, without the rebuilders' agreement.
//
// An exempt file counts only if some release had it, because otherwise its package is
// unknown. The newest release must then not be older than the exemption, because admins
// also exempt reproduced files in order to roll back.
func (r *Reader) ExemptButReproduced(ctx context.Context, p *policy.Policy, limit int) (coordinator.ChangedPackages, error) {
	const what = "listing exempt packages that reproduce"
	exempting, building := countedSuites(p)
	// The CTE exempt has the packages that are exempt by name, by an agreed file, and by a
	// file that differed.
	rows, err := r.pool.Query(ctx, `
		WITH files AS MATERIALIZED (SELECT sha256, stored_at FROM index_exemptions WHERE ends_at > now()),
		     exempt (suite, package, since) AS MATERIALIZED (
		       SELECT s.building, n.name, '-infinity'::timestamptz
		         FROM exempt_names n JOIN unnest($1::text[], $2::text[]) AS s (exempting, building) ON s.exempting = n.suite
		        WHERE n.ends_at > now()
		       UNION ALL
		       SELECT p.suite, p.package, f.stored_at FROM files f JOIN packages p USING (sha256)
		       UNION ALL
		       SELECT p.suite, p.package, f.stored_at FROM files f JOIN differing_files d USING (sha256) JOIN packages p ON p.file = d.name)
		SELECT p.suite, p.package, p.architecture, p.version, p.release, p.opened_at, p.state
		  FROM (SELECT suite, package, min(since) AS since FROM exempt GROUP BY suite, package) e
		 CROSS JOIN LATERAL (SELECT * FROM packages p WHERE p.newest AND (p.suite, p.package) = (e.suite, e.package) OFFSET 0) p
		 WHERE p.result = 'equal' AND p.state = 'signed' AND p.opened_at >= date_trunc('second', e.since)
		   AND `+fmt.Sprintf(fileIsReproduced, "p")+`
		 ORDER BY p.opened_at DESC, p.id`, exempting, building)
	type signed struct {
		coordinator.ChangedPackage

		state bus.State
	}
	found, err := collect(rows, err, func(row pgx.CollectableRow) (signed, error) {
		var s signed
		err := row.Scan(&s.Suite, &s.Name, &s.Architecture, &s.Version, digest{&s.Release}, timestamp{&s.Opened}, &s.state)
		return s, err
	})
	if err == nil {
		err = markStolen(ctx, r, found, func(s *signed) (attest.Digest, *bus.State) { return s.Release, &s.state })
	}
	// A release that needed a stolen key is no evidence that its package reproduces.
	found = slices.DeleteFunc(found, func(s signed) bool { return s.state != bus.StateSigned })
	list := coordinator.ChangedPackages{Count: len(found)}
	for _, s := range found[:min(len(found), limit)] {
		list.Packages = append(list.Packages, s.ChangedPackage)
	}
	return list, wrap(what, err)
}

// countedSuites returns pairs of suites as parallel slices: exempting[i] has an index for
// which the decisions of building[i] count.
func countedSuites(p *policy.Policy) (exempting, building []string) {
	for _, s := range p.Suites {
		for _, x := range s.Indexes {
			for _, counted := range slices.Concat([]string{s.Name}, x.Also) {
				exempting = append(exempting, s.Name)
				building = append(building, counted)
			}
		}
	}
	return exempting, building
}

// NoLongerReproduced returns up to limit packages whose builds differ in the newest version
// although another version was signed and reproduced, and their total number.
func (r *Reader) NoLongerReproduced(ctx context.Context, limit int) (coordinator.ChangedPackages, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT p.suite, p.package, p.architecture, p.version, p.release, p.opened_at, earlier.version, count(*) OVER ()
		  FROM packages p
		 CROSS JOIN LATERAL (
		       SELECT e.version FROM packages e
		        WHERE (e.suite, e.package, e.architecture) = (p.suite, p.package, p.architecture) AND e.result = 'equal' AND e.state = 'signed'
		          AND `+fmt.Sprintf(fileIsReproduced, "e")+`
		        ORDER BY e.opened_at DESC, e.id DESC LIMIT 1) earlier
		 WHERE p.newest AND p.result = 'differs'
		 ORDER BY p.opened_at DESC, p.id LIMIT $1`, limit)
	var list coordinator.ChangedPackages
	list.Packages, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.ChangedPackage, error) {
		var p coordinator.ChangedPackage
		err := row.Scan(&p.Suite, &p.Name, &p.Architecture, &p.Version, digest{&p.Release}, timestamp{&p.Opened}, &p.LastReproduced, &list.Count)
		return p, err
	})
	return list, wrap("listing packages that no longer reproduce", err)
}

// PackagesChanged returns the time of the last change to the list of packages. Every change
// advances this time by at least one second.
func (r *Reader) PackagesChanged(ctx context.Context) (time.Time, error) {
	var at time.Time
	err := r.pool.QueryRow(ctx, `SELECT changed_at FROM package_list`).Scan(&at)
	return at, wrap("asking when packages changed", err)
}

// Rebuilds returns the file of the highest version of each Debian or Arch Linux package,
// for each suite and architecture, ordered by name and id. The dashboard needs them to
// serve the API of rebuilderd, Arch Linux's rebuild server.
func (r *Reader) Rebuilds(ctx context.Context) ([]coordinator.Rebuild, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT id, build, release, suite, source, source_version, built_for, kind, package, version, architecture, result, state, opened_at, built_at,
		       EXISTS (SELECT FROM links l WHERE l.package = rebuilds.id), COALESCE(compared.number, 0),
		       (SELECT policy FROM release_policies p WHERE p.release = rebuilds.release)
		  FROM rebuilds
		  LEFT JOIN (SELECT p.id, min(c.number) AS number
		               FROM comparisons c JOIN packages p ON p.release = c.release AND p.file = c.name
		              WHERE c.outcome = 'compared' AND c.size > 0 GROUP BY p.id) compared USING (id)
		 ORDER BY package COLLATE "C", id`)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Rebuild, error) {
		var b coordinator.Rebuild
		err := row.Scan(&b.ID, &b.Build, digest{&b.Release}, &b.Suite, &b.Source, &b.SourceVersion, &b.BuiltFor, &b.Kind, &b.Name, &b.Version,
			&b.Architecture, &b.Result, &b.State, timestamp{&b.Opened}, timestamp{&b.Built}, &b.HasLink, &b.Comparison, digest{&b.Policy})
		return b, err
	})
	if err == nil {
		err = markStolen(ctx, r, found, func(b *coordinator.Rebuild) (attest.Digest, *bus.State) { return b.Release, &b.State })
	}
	return found, wrap("listing the newest packages", err)
}

// Link returns the attestation of a package in rebuilderd's format, an in-toto link, or
// [coordinator.ErrNotFound] if it has none.
func (r *Reader) Link(ctx context.Context, id int32) ([]byte, error) {
	var link []byte
	err := r.pool.QueryRow(ctx, `SELECT link FROM links WHERE package = $1`, id).Scan(&link)
	return link, wrap("reading the attestation of a package", err)
}

// OpenReleases returns the releases that are still being built, in the order of their build
// numbers.
func (r *Reader) OpenReleases(ctx context.Context) ([]coordinator.OpenRelease, error) {
	rows, err := r.pool.Query(ctx, `SELECT build, release, suite, source, version, architecture, opened_at FROM open_releases ORDER BY build`)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.OpenRelease, error) {
		var o coordinator.OpenRelease
		err := row.Scan(&o.Build, digest{&o.Release}, &o.Suite, &o.Source, &o.Version, &o.Architecture, timestamp{&o.Opened})
		return o, err
	})
	return found, wrap("listing open releases", err)
}
