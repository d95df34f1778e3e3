package store

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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
