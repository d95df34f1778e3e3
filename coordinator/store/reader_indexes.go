package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// Indexes lists at most limit repository indexes whose decision is in the published log,
// newest decision first.
func (r *Reader) Indexes(ctx context.Context, limit int) ([]coordinator.IndexView, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT request, suite, index, publisher, sha256, state, reason, rule, packages, covered, exempt, kept, log_index, decided_at, signed_at,
		       (SELECT policy FROM index_policies p WHERE p.decision = indexes.decision),
		       (SELECT uncompared FROM index_relations r WHERE r.request = indexes.request)
		  FROM indexes ORDER BY log_index DESC LIMIT $1`, limit)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.IndexView, error) {
		var v coordinator.IndexView
		err := row.Scan(digest{&v.Request}, &v.Suite, &v.Index, &v.Publisher, digest{&v.SHA256}, &v.State, &v.Reason, &v.Rule,
			&v.Packages, &v.Covered, &v.Exempt, &v.Kept, &v.LogIndex, timestamp{&v.Decided}, timestamp{&v.Signed}, digest{&v.Policy}, &v.Uncompared)
		return v, err
	})
	return found, wrap("listing repository indexes", err)
}

// Exemptions returns the files that the admins, according to the published log, currently
// allow indexes to list without the rebuilders' agreement, ordered by the end of their
// exemption. It omits withdrawn files.
func (r *Reader) Exemptions(ctx context.Context) ([]coordinator.Exemption, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT sha256, reason, ends_at, log_index FROM index_exemptions WHERE ends_at > now() ORDER BY ends_at, log_index, sha256`)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Exemption, error) {
		var e coordinator.Exemption
		err := row.Scan(digest{&e.SHA256}, &e.Reason, timestamp{&e.Until}, &e.LogIndex)
		return e, err
	})
	return found, wrap("listing exemptions", err)
}
