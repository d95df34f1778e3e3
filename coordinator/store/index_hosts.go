package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/served"
)

// maxUploads bounds the recorded uploads of one index, because a publisher can announce
// requests that it never sends.
const maxUploads = 100

// NoteUpload records that an index is on its way to its host, or has arrived there. An
// arrival is never taken back. It forgets the uploads of the versions that a later signature
// has replaced. Without an address, the index gets that of the last signed version, because a
// restore may have read a downloaded copy of the host.
func (w *Writer) NoteUpload(ctx context.Context, u served.Upload) error {
	return w.tx(ctx, "noting the upload of an index", func(tx pgx.Tx) error {
		err := tx.QueryRow(ctx, `
			SELECT COALESCE(NULLIF($3, ''), (
			       SELECT remote FROM index_uploads u
			        WHERE suite = $1 AND index = $2
			          AND (request = $4 OR EXISTS (SELECT FROM index_progress p WHERE p.request = u.request AND p.state = 'signed' AND p.reads))
			        ORDER BY noted_at DESC LIMIT 1), '')`,
			u.Index.Suite, u.Index.Index, u.Remote, u.Request[:]).Scan(&u.Remote)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `
			DELETE FROM index_uploads u
			 WHERE suite = $1 AND index = $2
			   AND (EXISTS (SELECT FROM index_progress p WHERE p.request = u.request AND p.state = 'signed' AND NOT p.reads)
			        OR request IN (SELECT request FROM index_uploads WHERE suite = $1 AND index = $2 ORDER BY noted_at DESC OFFSET $3))`,
			u.Index.Suite, u.Index.Index, maxUploads-1)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `
			INSERT INTO index_uploads AS u (suite, index, request, remote, has_arrived, decided_at, lost)
			VALUES ($1, $2, $3, $4, $5, to_timestamp(NULLIF($6::bigint, 0)), COALESCE($7::text[], '{}'))
			    ON CONFLICT (suite, index, request) DO UPDATE
			   SET remote = excluded.remote, has_arrived = u.has_arrived OR excluded.has_arrived,
			       decided_at = COALESCE(excluded.decided_at, u.decided_at), lost = excluded.lost`,
			u.Index.Suite, u.Index.Index, u.Request[:], u.Remote, u.HasArrived, int64(u.Decided), u.Lost)
		return err
	})
}

// HostRecords returns the record of each index whose host a restore has read, or for whose
// last signed version an upload is noted.
func (w *Writer) HostRecords(ctx context.Context) ([]bus.HostRecord, error) {
	// Of an index that a restore has found and the last signed version, the later one counts.
	rows, err := w.pool.Query(ctx, `
		SELECT DISTINCT ON (suite, index) suite, index, u.remote, u.lost,
		       CASE WHEN u.has_arrived THEN u.request END, u.decided_at,
		       EXISTS (SELECT FROM index_progress p WHERE p.request = u.request AND p.state = 'signed'),
		       last.request, last.stored_at,
		       bool_or(u.request IS NOT DISTINCT FROM last.request AND NOT u.has_arrived) OVER (PARTITION BY suite, index)
		  FROM index_uploads u
		  LEFT JOIN (SELECT p.suite, p.index, p.request, q.stored_at
		               FROM index_progress p JOIN index_requests q ON q.digest = p.request
		              WHERE p.reads AND p.state = 'signed') last USING (suite, index)
		 WHERE u.request = last.request OR u.decided_at IS NOT NULL
		 ORDER BY suite, index, COALESCE(u.decided_at, date_trunc('second', last.stored_at)) DESC, u.decided_at NULLS LAST`)
	records, err := collect(rows, err, func(row pgx.CollectableRow) (bus.HostRecord, error) {
		var r bus.HostRecord
		err := row.Scan(&r.Index.Suite, &r.Index.Index, &r.Remote, &r.Lost,
			digest{&r.Served.Request}, timestamp{&r.Served.Time}, &r.Served.IsSigned,
			digest{&r.Last.Request}, timestamp{&r.Last.Time}, &r.IsAnnounced)
		r.Last.IsSigned = !r.Last.Request.IsZero()
		return r, err
	})
	return records, wrap("reading which indexes are served", err)
}
