package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// maxNotices limits the number of results of [Writer.Notices].
const maxNotices = 200

// FileDecisions serves [bus.Conn.FileDecisions], with which a publisher looks up files,
// such as those that its index lists. It returns up to [bus.MaxDecisions] published
// decisions about each of files in the given suites, and omits a decision if a withdrawal
// covers the file in that release.
//
// Releases that have not ended come first, and signed ones before unsigned ones. Ties go by
// the order of suites, and then to the latest decision. So a release that was withdrawn
// after it was signed still counts for its other files, but ranks low.
func (w *Writer) FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT f.sha256, best.release, best.evidence
		  FROM unnest($2::bytea[]) AS f (sha256)
		 CROSS JOIN LATERAL (
		       SELECT a.release,
		              CASE WHEN r.signed_at IS NOT NULL THEN 'ready'
		                   WHEN r.ended_at IS NOT NULL THEN 'stopped'
		                   ELSE 'waiting' END AS evidence,
		              row_number() OVER (ORDER BY r.ended_at IS NOT NULL, r.signed_at IS NULL, array_position($1, a.suite), i.index DESC) AS rank
		         FROM artifacts a
		         JOIN releases r ON r.id = a.release
		         JOIN decisions d ON d.release = a.release
		         JOIN log_entries i ON i.leaf = d.leaf
		        WHERE a.sha256 = f.sha256 AND a.suite = ANY($1::text[])
		          AND i.index < (SELECT max(size) FROM log_checkpoints)
		          AND NOT EXISTS (SELECT FROM covered_artifacts c WHERE c.release = a.release AND c.position = a.position OFFSET 0)) best
		 WHERE best.rank <= $3 ORDER BY best.rank`, suites, column(files), bus.MaxDecisions)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (bus.FileDecision, error) {
		var d bus.FileDecision
		err := row.Scan(digest{&d.File}, digest{&d.Release}, &d.Evidence)
		return d, err
	})
	return found, wrap("looking for decisions about files", err)
}

// ChangedFiles serves [bus.Conn.ChangedFiles]: it returns the files affected by decisions,
// withdrawals and lifts (the admins' cancellations of withdrawals) in the published log
// entries with an index of at least fromIndex. It sets All instead if fromIndex is not
// positive, is above the log's size, or if there are too many files.
func (w *Writer) ChangedFiles(ctx context.Context, suites []string, fromIndex int64) (bus.Changes, error) {
	const what = "looking for files with new decisions or withdrawals"
	var logSize int64
	if err := w.pool.QueryRow(ctx, `SELECT COALESCE(max(size), 0) FROM log_checkpoints`).Scan(&logSize); err != nil {
		return bus.Changes{}, wrap(what, err)
	}
	if fromIndex <= 0 || fromIndex > logSize {
		return bus.Changes{All: true, LogSize: logSize}, nil
	}
	// The CTE "added" has the new log entries. The first branch finds the artifacts of
	// releases that these entries decided or withdrew. The second finds the files of
	// withdrawals that they added or lifted. lost_items has the withdrawals and file names
	// whose log entries were lost in a restore from a backup.
	rows, err := w.pool.Query(ctx, `
		WITH added AS NOT MATERIALIZED (SELECT leaf FROM log_entries WHERE index >= $2 AND index < $3)
		SELECT a.sha256
		  FROM (SELECT release FROM added JOIN decisions USING (leaf)
		        UNION ALL
		        SELECT release FROM added JOIN withdrawals USING (leaf) JOIN releases r ON r.id = release WHERE r.logged_at IS NOT NULL
		        UNION ALL
		        SELECT o.id FROM added JOIN lost_items i USING (leaf) JOIN openings o ON o.request = i.request
		          JOIN releases r ON r.id = o.id WHERE r.logged_at IS NOT NULL) changed
		 CROSS JOIN LATERAL (SELECT sha256 FROM artifacts WHERE release = changed.release AND suite = ANY($1) OFFSET 0) a
		UNION ALL
		SELECT sha256 FROM withdrawn_files
		 WHERE withdrawal IN (SELECT digest FROM added JOIN withdrawals USING (leaf)
		                      UNION ALL SELECT withdrawal FROM added JOIN lifted_withdrawals USING (leaf)
		                      UNION ALL SELECT id FROM added JOIN lost_items USING (leaf)
		                      UNION ALL SELECT id FROM added JOIN lifted_lost_items USING (leaf)
		                      UNION ALL SELECT i.id FROM added JOIN lifted_withdrawals l USING (leaf) JOIN lost_items i ON i.statement = l.withdrawal)
		LIMIT $4`, suites, fromIndex, logSize, bus.MaxListed+1)
	files, err := collect(rows, err, scanDigest)
	if len(files) > bus.MaxListed {
		return bus.Changes{All: true, LogSize: logSize}, nil
	}
	return bus.Changes{Files: files, LogSize: logSize}, wrap(what, err)
}

// Notices serves [bus.Conn.Notices]. A notice is a statement that changes which files an
// index may list: a withdrawal of files, a lift, or an exemption. Notices returns up to
// maxNotices of them with a leaf id above afterLeaf, in the order of their leaf ids. It
// omits withdrawals that have been lifted. suites restricts only the publishers'
// withdrawals and the exemptions by name.
//
// An exemption that has ended is still returned if it may have shortened another exemption
// of the same file or name that has not ended. The newest exemption of a file is returned
// in any case, because an index with the setting keep_exempted may still list the file.
func (w *Writer) Notices(ctx context.Context, suites []string, afterLeaf int64) ([]bus.Notice, error) {
	// The first branch returns withdrawals, with the release's opening and the published
	// decisions about its request. The second returns the approvals of lifts and
	// exemptions.
	rows, err := w.pool.Query(ctx, `
		SELECT w.leaf, NULL::bytea, w.envelope, named.envelope,
		       ARRAY(SELECT b.envelope
		               FROM openings o
		               JOIN decisions d ON d.release = o.id
		               JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		               JOIN log_entries i ON i.leaf = d.leaf
		              WHERE o.request = named.request AND i.index < (SELECT max(size) FROM log_checkpoints) ORDER BY i.index)
		  FROM withdrawals w LEFT JOIN openings named ON named.id = w.release
		 WHERE w.leaf > $2 AND w.digest IN (
		       SELECT f.withdrawal FROM covered_files f
		        WHERE f.role = 'admin' OR EXISTS (SELECT FROM artifacts a WHERE a.sha256 = f.sha256 AND a.suite = ANY($1) OFFSET 0))
		UNION ALL
		SELECT leaf, envelope, NULL, NULL, NULL FROM log_bodies
		 WHERE leaf > $2 AND (digest, leaf) IN (
		       SELECT approval, leaf FROM lifted_withdrawals
		       UNION ALL
		       SELECT approval, leaf FROM renewed_lifts
		       UNION ALL
		       SELECT l.approval, l.leaf FROM lifted_lost_items l JOIN lost_items i USING (id) WHERE i.statement IS NOT NULL
		       UNION ALL
		       (SELECT DISTINCT ON (e.sha256) e.approval, e.leaf FROM index_exemptions e JOIN exemption_times t USING (approval)
		         ORDER BY e.sha256, t.signed_at DESC, e.ends_at)
		       UNION ALL
		       SELECT approval, leaf FROM index_exemptions WHERE sha256 IN (SELECT sha256 FROM index_exemptions WHERE ends_at > now())
		       UNION ALL
		       SELECT e.approval, e.leaf FROM exempt_names e JOIN exempt_names lasting USING (suite, name)
		        WHERE suite = ANY($1) AND lasting.ends_at > now() AND lasting.signed_at <= e.signed_at)
		 ORDER BY 1 LIMIT $3`, suites, afterLeaf, maxNotices)
	notices, err := collect(rows, err, scanNotice)
	return notices, wrap("reading withdrawals and exemptions", err)
}

func scanNotice(row pgx.CollectableRow) (bus.Notice, error) {
	var n bus.Notice
	var decisions [][]byte
	err := row.Scan(&n.Position, asEnvelope(&n.Approval).orNull(), asEnvelope(&n.Withdrawal).orNull(), asEnvelope(&n.Opening).orNull(), &decisions)
	if err != nil {
		return n, err
	}
	for _, data := range decisions {
		e, err := attest.ParseEnvelope(data)
		if err != nil {
			return n, err
		}
		n.Decisions = append(n.Decisions, e)
	}
	return n, nil
}
