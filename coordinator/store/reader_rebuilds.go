package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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
