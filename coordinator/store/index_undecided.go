package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// UnreadIndexes returns the decision about the last signed version of each index, unless
// [Writer.NoteListedFiles] has recorded that version.
func (w *Writer) UnreadIndexes(ctx context.Context) ([]*attest.Envelope, error) {
	// The column reads says that a version's files are kept for the signer to read. Among
	// the signed versions of an index, it is true only for the last.
	rows, err := w.pool.Query(ctx, `
		SELECT b.envelope
		  FROM index_progress p
		  JOIN index_decisions d ON d.digest = p.decision
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		 WHERE p.reads AND p.state = 'signed' AND NOT EXISTS (SELECT FROM read_indexes r WHERE r.leaf = d.leaf)`)
	decisions, err := collect(rows, err, scanEnvelope)
	return decisions, wrap("looking for signed indexes whose files are not noted", err)
}

// NoteListedFiles records the undecided files of the signed index of decision. files are
// the files that the index lists, or none if the signer found a decision for each. A file
// is undecided if no release in any of suites has a decision about a file with its name and
// digest. An index can list such files because of an exemption or a lenient rule, and
// admins must be able to find them in order to withdraw them.
//
// A version whose files are recorded is called a read index. NoteListedFiles does nothing
// if this or a later version of the index is already recorded.
func (w *Writer) NoteListedFiles(ctx context.Context, decision attest.Digest, suites []string, files []search.ListedFile) error {
	digests := make([][]byte, len(files))
	names := make([]string, len(files))
	packages := make([]string, len(files))
	for i := range files {
		digests[i] = files[i].SHA256[:]
		names[i] = files[i].Name
		packages[i] = files[i].Package
	}
	return w.txAsync(ctx, "noting the files of the index of decision "+decision.Short(), func(tx pgx.Tx) error {
		var suite, index string
		var leaf, lastReadLeaf int64
		err := tx.QueryRow(ctx, `SELECT suite, index, leaf FROM index_decisions WHERE digest = $1`, decision[:]).Scan(&suite, &index, &leaf)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "listed files of "+suite+" "+index); err != nil {
			return err
		}
		err = tx.QueryRow(ctx, `SELECT COALESCE(max(leaf), -1) FROM read_indexes WHERE suite = $1 AND index = $2`, suite, index).Scan(&lastReadLeaf)
		if err != nil || lastReadLeaf >= leaf {
			return err
		}
		_, err = tx.Exec(ctx, `INSERT INTO read_indexes (leaf, after_leaf, suite, index) VALUES ($1, $2, $3, $4)`, leaf, lastReadLeaf, suite, index)
		if err != nil {
			return err
		}
		// The CTE "now" has the undecided files of this version, and "before" has those of
		// the previous read version. The statement marks the files that are gone as
		// unlisted, and inserts the new files.
		//
		// PostgreSQL never runs a full join as a nested loop, so a large index stays fast
		// whatever the planner estimates.
		_, err = tx.Exec(ctx, `
			WITH now AS (
			     SELECT u.* FROM unnest($5::bytea[], $6::text[], $7::text[]) AS u (sha256, name, package)
			      WHERE NOT EXISTS (SELECT FROM artifacts a WHERE a.sha256 = u.sha256 AND a.name = u.name AND a.suite = ANY($4::text[]) OFFSET 0)),
			before AS (
			     SELECT f.sha256::bytea, f.name, f.leaf FROM undecided_files f JOIN read_indexes r ON r.leaf = f.leaf
			      WHERE r.suite = $2 AND r.index = $3 AND f.listed),
			changed AS (
			     SELECT sha256, name, now.package, before.leaf FROM now FULL JOIN before USING (sha256, name)
			      WHERE now.package IS NULL OR before.leaf IS NULL),
			gone AS (
			     UPDATE undecided_files f SET listed = false FROM changed c WHERE f.sha256 = c.sha256 AND f.leaf = c.leaf)
			INSERT INTO undecided_files (sha256, leaf, name, package) SELECT sha256, $1, name, package FROM changed WHERE leaf IS NULL`,
			leaf, suite, index, suites, digests, names, packages)
		return err
	})
}

const (
	// decidedSince is the SQL condition that the suite of the read index r now has a
	// decision about the file f.
	decidedSince = `EXISTS (SELECT FROM artifacts a WHERE a.sha256 = f.sha256 AND a.name = f.name AND a.suite = r.suite)`

	// undecidedFileColumns are the columns that [scanItem] expects after the position. They
	// describe the file f, which entered the read index r through the decision d with the
	// log entry i.
	undecidedFileColumns = `f.sha256, f.sha256, 'file ' || f.name || ' of index ' || r.index, r.suite, '', '',
	       CASE WHEN ` + adminWithdrew + ` THEN 'withdrawn'
	            WHEN EXISTS (SELECT FROM undecided_files same WHERE same.sha256 = f.sha256 AND same.listed) THEN 'listed'
	            ELSE 'unlisted' END,
	       d.stored_at, i.index, ` + adminWithdrew + `, '', '', NULL::bytea, NULL::bytea, NULL::text[], ` + noVotes
)

// undecidedFiles finds a file without a decision by its digest, so that an admin can withdraw it by that digest.
var undecidedFiles = itemQuery{
	position: `f.sha256`,
	rest: undecidedFileColumns + `
		  FROM undecided_files f
		  JOIN read_indexes r ON r.leaf = f.leaf
		  JOIN index_decisions d ON d.leaf = f.leaf
		  LEFT JOIN log_entries i ON i.leaf = d.leaf`,
	withDigest: `f.sha256` + inRange + ` AND NOT ` + decidedSince + `
		   AND f.leaf = (SELECT max(leaf) FROM undecided_files same WHERE same.sha256 = f.sha256)`,
}

// FilesBroughtIn returns up to limit files without a decision that entered an index through
// one of by.IDs, which are index requests or exemptions by name. An exemption does not
// count for indexes that were decided after the policy by.UntilPolicy was stored. The files
// are ordered by digest, starting after afterDigest.
//
// Some signed versions of an index may never have been read. A file that is new in the next
// read version is then attributed to each of those versions whose rule or exemptions could
// have admitted it.
func (w *Writer) FilesBroughtIn(ctx context.Context, by bus.BroughtBy, afterDigest []byte, limit int) ([]search.ItemRow, error) {
	// The CTE "requested" maps the given index requests to the next read version of their
	// index. The CTE "brought" lists each file with the decision that admitted it: first
	// for those requests, then for the given exemptions.
	rows, err := w.pool.Query(ctx, `
		WITH requested AS (
		     SELECT next.leaf AS read, max(d.leaf) AS last, max(d.leaf) FILTER (WHERE p.verdict ->> 'rule' = 'report') AS last_reporting
		       FROM index_progress p
		       JOIN index_decisions d ON d.digest = p.decision
		      CROSS JOIN LATERAL (SELECT min(r.leaf) AS leaf FROM read_indexes r WHERE r.suite = d.suite AND r.index = d.index AND r.leaf >= d.leaf) next
		      WHERE p.request = ANY($3::bytea[]) AND p.state = 'signed'
		      GROUP BY next.leaf),
		brought AS (
		     -- Under the rule report, an index can bring in any file. Under the other rules, the file must be exempt.
		     SELECT f.sha256, f.leaf, COALESCE(q.last_reporting, q.last) AS decision
		       FROM requested q JOIN read_indexes r ON r.leaf = q.read JOIN undecided_files f ON f.leaf = r.leaf
		      WHERE q.last_reporting IS NOT NULL
		         OR (r.suite, f.package) IN (SELECT suite, name FROM exempt_names)
		         OR f.sha256 IN (SELECT sha256 FROM index_exemptions)
		     UNION ALL
		     -- An exemption counts until the end that its own admins gave
		     -- it, even if others have shortened it. The extra hour allows
		     -- for the signer's clock, which may be behind.
		     SELECT f.sha256, f.leaf, first.leaf
		       FROM exempt_names x
		       JOIN undecided_files f ON f.package = x.name
		       JOIN read_indexes r ON r.leaf = f.leaf AND r.suite = x.suite
		      CROSS JOIN LATERAL (
		            SELECT d.leaf FROM index_decisions d
		              JOIN index_signed s ON s.decision = d.digest
		              JOIN index_requests q ON q.digest = d.request
		             WHERE d.suite = r.suite AND d.index = r.index AND d.leaf > r.after_leaf AND d.leaf <= r.leaf
		               AND s.leaf > x.leaf AND q.stored_at < x.ends_at + interval '1 hour'
		               AND NOT EXISTS (SELECT FROM policies WHERE serial = $4 AND leaf < d.leaf)
		             ORDER BY d.leaf LIMIT 1) first
		      WHERE x.approval = ANY($3::bytea[]))
		SELECT DISTINCT ON (b.sha256) b.sha256, `+undecidedFileColumns+`
		  FROM (SELECT * FROM brought WHERE sha256 > COALESCE($2::bytea, '') ORDER BY sha256) b
		  JOIN undecided_files f ON f.sha256 = b.sha256 AND f.leaf = b.leaf
		  JOIN read_indexes r ON r.leaf = f.leaf
		  JOIN index_decisions d ON d.leaf = b.decision
		  LEFT JOIN log_entries i ON i.leaf = d.leaf
		 WHERE NOT `+decidedSince+`
		 ORDER BY b.sha256, b.decision LIMIT $1`,
		pgx.QueryExecModeCacheDescribe, limit, afterDigest, column(by.IDs), by.UntilPolicy)
	found, err := collect(rows, err, scanItem)
	for i := range found {
		found[i].Kind = bus.ItemFile
	}
	return found, wrap("listing the files that indexes have brought in", err)
}
