package store

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// requestLifetime is how long rebuilders are asked for artifacts after a publisher's
	// last request. requestRenewal is the minimum time between two updates of that
	// request's timestamp.
	requestLifetime = `interval '30 seconds'`
	requestRenewal  = `interval '5 seconds'`
)

// RequestArtifacts implements [coordinator.Store]. A publisher can download the
// built files of a signed release, which rebuilders upload to the coordinator on demand.
// RequestArtifacts returns the state of that delivery, and records a request for the files
// that are not stored yet. It records none if the release is not signed, has a withdrawn
// file, or if the files exceed limit bytes.
func (w *Writer) RequestArtifacts(ctx context.Context, q bus.DeliveryRequest, limit int64) (d coordinator.DeliveryState, err error) {
	err = w.txAsync(ctx, "requesting the artifacts of release "+q.Release.Short(), func(tx pgx.Tx) error {
		d = coordinator.DeliveryState{}
		// The view covered_artifacts lists the artifacts that a withdrawal covers.
		err := tx.QueryRow(ctx, `
			SELECT r.state,
			       COALESCE((SELECT min(name) FROM covered_artifacts WHERE release = r.id), ''),
			       (SELECT COALESCE(sum(size), 0)::bigint FROM artifacts WHERE release = r.id AND name = ANY($2)),
			       ARRAY(SELECT DISTINCT rebuilder FROM statements WHERE release = r.id AND set_digest = r.agreed_set ORDER BY rebuilder)
			  FROM releases r WHERE r.id = $1`, q.Release[:], q.Names).Scan(&d.State, &d.Withdrawn, &d.Size, &d.Builders)
		if err != nil || d.State != bus.StateSigned || d.Withdrawn != "" || d.Size > limit {
			return err
		}
		missing, err := describeDelivery(ctx, tx, q, &d)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			UPDATE delivery_copies SET used_at = now() WHERE release = $1 AND name = ANY($2) AND state = 'whole'`, q.Release[:], d.Stored); err != nil {
			return err
		}
		upserted, err := tx.Exec(ctx, `
			INSERT INTO delivery_requests AS q (release, name) SELECT $1::bytea, unnest($2::text[])
			    ON CONFLICT (release, name) DO UPDATE SET requested_at = now() WHERE q.requested_at < now() - `+requestRenewal, q.Release[:], missing)
		if err != nil || upserted.RowsAffected() == 0 {
			return err
		}
		return notify(ctx, tx, coordinator.TopicDelivery)
	})
	return d, err
}

// describeDelivery fills in d with the upload progress of the requested artifacts, and
// returns the names of those that are not completely stored. It skips empty artifacts.
func describeDelivery(ctx context.Context, tx pgx.Tx, q bus.DeliveryRequest, d *coordinator.DeliveryState) (missing []string, err error) {
	// For each artifact, the query returns whether a complete copy exists, the pieces of
	// the most advanced partial upload, whether an upload is active, and the rebuilders
	// that have failed.
	rows, err := tx.Query(ctx, `
		SELECT a.name, EXISTS (SELECT FROM agreed_copies g WHERE g.release = a.release AND g.name = a.name), u.*
		  FROM artifacts a CROSS JOIN LATERAL (
		       SELECT COALESCE(max(c.pieces) FILTER (WHERE c.state = 'partial'), 0),
		              COALESCE(bool_or(c.state = 'partial' AND c.used_at > now() - $3::interval), false),
		              array_agg(c.rebuilder) FILTER (WHERE c.state = 'failed')
		         FROM delivery_copies c WHERE c.release = a.release AND c.name = a.name AND c.sha256 = a.sha256) u
		 WHERE a.release = $1 AND a.name = ANY($2) AND a.size > 0 ORDER BY a.name`, q.Release[:], q.Names, bus.PieceTimeout)
	if err != nil {
		return nil, err
	}
	var name string
	var stored, active, anyActive bool
	var pieces int64
	var failed []string
	_, err = pgx.ForEachRow(rows, []any{&name, &stored, &pieces, &active, &failed}, func() error {
		if stored {
			d.Stored = append(d.Stored, name)
			return nil
		}
		missing, anyActive = append(missing, name), anyActive || active
		d.Uploaded += pieces * bus.MaxPiece
		// d.Asked lists the builders that have not failed to upload this artifact. If none
		// is left, the artifact is lost. Each missing artifact overwrites d.Asked, so the
		// result is for the last one by name.
		d.Asked = slices.DeleteFunc(slices.Clone(d.Builders), func(b string) bool { return slices.Contains(failed, b) })
		if len(d.Asked) == 0 {
			d.Lost = name
		}
		return nil
	})
	// While an upload is active, nobody is reported as being asked.
	if anyActive {
		d.Asked = nil
	}
	return missing, err
}

// RequestedReleases implements [coordinator.Store].
func (w *Writer) RequestedReleases(ctx context.Context) ([]attest.Digest, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT DISTINCT release FROM delivery_requests WHERE requested_at > now() - `+requestLifetime+` LIMIT $1`, bus.MaxReleasesAsked)
	releases, err := collect(rows, err, func(row pgx.CollectableRow) (d attest.Digest, err error) {
		err = row.Scan(digest{&d})
		return d, err
	})
	return releases, wrap("looking for requested artifacts", err)
}

// ArtifactPiece implements [coordinator.Store].
func (w *Writer) ArtifactPiece(ctx context.Context, p bus.ArtifactPiece) (data []byte, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT p.data FROM agreed_copies c
		  JOIN releases r ON r.id = c.release AND r.state = 'signed'
		  JOIN delivery_pieces p ON p.copy = c.id AND p.number = $5
		 WHERE c.release = $1 AND c.name = $2 AND c.sha256 = $3 AND c.size = $4
		   AND NOT EXISTS (SELECT FROM covered_artifacts WHERE release = $1 AND name = $2) LIMIT 1`,
		p.Release[:], p.Name, p.File.SHA256[:], p.File.Size, p.Number).Scan(&data)
	return data, wrap(fmt.Sprintf("reading piece %d of %s of release %s", p.Number, p.Name, p.Release.Short()), err)
}

// DropCopies implements [coordinator.Store]. It deletes the uploaded copies of
// artifacts that are no longer needed. While a release's digests are secret (under
// embargo), a complete copy is kept until it expires, regardless of limit and of other
// rebuilders' copies.
func (w *Writer) DropCopies(ctx context.Context, limit int64) error {
	const what = "removing copies of artifacts"
	// The CTE "first" has one complete copy of each agreed artifact. "kept" has the most
	// recently used of these: up to limit bytes from Git releases, and as many from the
	// rest. A copy is deleted if it is:
	//
	//   - expired, even if it is in "kept"
	//   - complete and not in "kept", once the embargo is over
	//   - failed, and older than failureRetention
	//   - partial, and either idle for partialRetention or made needless by a complete copy
	//     of the agreed artifact
	rows, err := w.pool.Query(ctx, `
		WITH first AS MATERIALIZED (SELECT DISTINCT ON (release, name) * FROM agreed_copies ORDER BY release, name, id),
		     kept AS MATERIALIZED (
		     SELECT id FROM (SELECT id, sum(size) OVER (PARTITION BY from_git ORDER BY used_at DESC, id DESC) AS so_far FROM first) f
		      WHERE so_far <= $1)
		SELECT c.id FROM delivery_copies c JOIN embargoes e ON e.release = c.release
		 WHERE c.until <= now() OR CASE c.state
		       WHEN 'whole' THEN e.over
		       WHEN 'failed' THEN c.used_at < now() - `+failureRetention+`
		       ELSE c.used_at < now() - `+partialRetention+` OR EXISTS (SELECT FROM agreed_copies g WHERE g.release = c.release AND g.name = c.name)
		       END
		EXCEPT SELECT k.id FROM kept k JOIN delivery_copies c ON c.id = k.id WHERE c.until > now()`, limit)
	unneeded, err := collect(rows, err, pgx.RowTo[int64])
	if err != nil {
		return wrap(what, err)
	}
	for _, id := range unneeded { // one at a time, because each can have gigabytes
		if err := w.txAsync(ctx, what, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, `DELETE FROM delivery_copies WHERE id = $1`, id)
			return err
		}); err != nil {
			return err
		}
	}
	_, err = w.pool.Exec(ctx, `DELETE FROM delivery_requests WHERE requested_at < now() - `+requestLifetime)
	return wrap(what, err)
}
