package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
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
