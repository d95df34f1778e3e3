package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/release/search"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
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

// spanBatchSize limits the spans in one statement, so that a large index does not hit the
// statement timeout. An [indexrecord.Span] is the range of versions of a repository index
// that listed a file.
const spanBatchSize = 5000

// UnrecordedIndex returns the decision about the last signed version of an index, if
// [Writer.RecordIndex] has not recorded that version yet. Otherwise it returns nil.
func (w *Writer) UnrecordedIndex(ctx context.Context, name bus.IndexName) (decision *attest.Envelope, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT (SELECT b.envelope
		          FROM index_progress p
		          JOIN index_decisions d ON d.digest = p.decision
		          JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		         WHERE p.suite = $1 AND p.index = $2 AND p.reads AND p.state = 'signed'
		           AND NOT EXISTS (SELECT FROM index_records r WHERE r.leaf = d.leaf))`,
		name.Suite, name.Index).Scan(asEnvelope(&decision).orNull())
	return decision, wrap(fmt.Sprintf("looking for an unrecorded version of index %s of %s", name.Index, name.Suite), err)
}

// RecordIndex adds the signed index of decision to the index's record, the history of spans
// that rollbacks use. listed has the files of the new version. RecordIndex starts spans for
// new files, and ends the spans of files that are gone.
//
// A version of the index is numbered by its leaf, the id of its decision's log entry.
// left_leaf = 0 marks a span that has not ended. keep is the number of versions per package
// that the new index keeps. It is stored with each ended span, to tell a file that newer
// versions pushed out from one that the publisher removed.
//
// RecordIndex does nothing if this or a later version is already recorded. Otherwise it
// returns [coordinator.ErrTooLate] if a later version has been signed, because the caller
// may then have missed package lists that were deleted.
//
// If a signed version is missing from the record, the record starts over. The contents of
// that version are unknown, so the older spans would mislead a rollback.
func (w *Writer) RecordIndex(ctx context.Context, decision attest.Digest, listed []*indexrecord.Span, keep int) error {
	return w.txAsync(ctx, "recording the index of decision "+decision.Short(), func(tx pgx.Tx) error {
		step, err := lockRecord(ctx, tx, decision)
		if err != nil || step.from >= step.to { // from >= to: already recorded
			return err
		}
		if !step.isLastSigned {
			return coordinator.ErrTooLate
		}
		entered := step.to
		if step.hasGap {
			// It is unknown when the files entered the index.
			entered = 0
			if _, err := tx.Exec(ctx, `DELETE FROM index_spans WHERE record = $1`, step.record); err != nil {
				return err
			}
		}
		// End the spans of the files that are gone, advance the record to this version, and
		// then store the new and changed spans.
		changed, gone, err := compareSpans(ctx, tx, step.record, listed)
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		for keys := range slices.Chunk(gone, spanBatchSize) {
			exec(b, `UPDATE index_spans SET left_leaf = $3, keep = $4 WHERE record = $1 AND left_leaf = 0 AND key = ANY($2::bytea[])`,
				step.record, column(keys), step.to, keep)
		}
		exec(b, `UPDATE index_records SET leaf = $2 WHERE id = $1`, step.record, step.to)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		for spans := range slices.Chunk(changed, spanBatchSize) {
			if err := upsertSpans(ctx, tx, step.record, entered, spans); err != nil {
				return err
			}
		}
		return nil
	})
}

// recordStep describes the step from the newest index in a record to the index that is
// being added.
type recordStep struct {
	record   int64
	from, to int64 // leaves of the two decisions; from is 0 in a new record
	hasGap   bool  // another version was signed between the two
	// isLastSigned is true if the index that is being added is the last signed version. The
	// column index_progress.reads, which says that the version's files are kept for the
	// signer to read, is true for no other signed version.
	isLastSigned bool
}

// lockRecord locks the record of the index that decision is about, creating it if
// necessary, and returns the step to that decision.
func lockRecord(ctx context.Context, tx pgx.Tx, decision attest.Digest) (step recordStep, err error) {
	// The update changes nothing, but locks and returns an existing row.
	err = tx.QueryRow(ctx, `
		INSERT INTO index_records AS r (suite, index, leaf) SELECT suite, index, 0 FROM index_decisions WHERE digest = $1
		ON CONFLICT (suite, index) DO UPDATE SET leaf = r.leaf RETURNING id, leaf`, decision[:]).Scan(&step.record, &step.from)
	if err != nil {
		return step, err
	}
	err = tx.QueryRow(ctx, `
		SELECT d.leaf, p.reads AND p.state = 'signed',
		       EXISTS (SELECT FROM index_decisions missed JOIN index_signed s ON s.decision = missed.digest
		                WHERE missed.suite = d.suite AND missed.index = d.index AND missed.leaf > $2 AND missed.leaf < d.leaf)
		  FROM index_decisions d JOIN index_progress p ON p.request = d.request
		 WHERE d.digest = $1`, decision[:], step.from).Scan(&step.to, &step.isLastSigned, &step.hasGap)
	return step, err
}

// spanKey returns the key that identifies s among the currently listed spans. The key omits
// the file name and the relations (the digest of the package's dependencies and similar
// fields), because a change of these neither adds nor removes a package.
func spanKey(s *indexrecord.Span) attest.Digest {
	const usualSize = 256 // bytes
	data := append(make([]byte, 0, usualSize), s.SHA256[:]...)
	for _, text := range []string{s.Component, s.Name, s.Version, s.Architecture, s.Source, s.SourceVersion} {
		data = append(data, text...)
		data = append(data, 0)
	}
	return attest.SHA256(data)
}

// compareSpans compares listed with the record's current spans. It returns the spans that
// are new or whose relations or file name have changed, and the keys of the spans that are
// no longer listed.
func compareSpans(ctx context.Context, tx pgx.Tx, record int64, listed []*indexrecord.Span) (changed []*indexrecord.Span, gone []attest.Digest, err error) {
	// unmatched starts with all of listed, and loses each span that is stored unchanged.
	unmatched := make(map[attest.Digest]*indexrecord.Span, len(listed))
	for _, s := range listed {
		unmatched[spanKey(s)] = s
	}
	rows, err := tx.Query(ctx, `SELECT key, relations, file_name FROM index_spans WHERE record = $1 AND left_leaf = 0`, record)
	if err != nil {
		return nil, nil, err
	}
	var key, relations attest.Digest
	var fileName string
	_, err = pgx.ForEachRow(rows, []any{digest{&key}, digest{&relations}, &fileName}, func() error {
		switch s := unmatched[key]; {
		case s == nil:
			gone = append(gone, key)
		case s.Relations == relations && s.FileName == fileName:
			delete(unmatched, key)
		}
		return nil
	})
	return slices.Collect(maps.Values(unmatched)), gone, err
}

// upsertSpans inserts spans that start at the leaf entered. For a span that is already
// listed, it updates only the relations and the file name.
func upsertSpans(ctx context.Context, tx pgx.Tx, record, entered int64, spans []*indexrecord.Span) error {
	var keys, files, relations []attest.Digest
	var components, names, versions, architectures, sources, sourceVersions, fileNames []string
	for _, s := range spans {
		keys = append(keys, spanKey(s))
		files = append(files, s.SHA256)
		relations = append(relations, s.Relations)
		components = append(components, s.Component)
		names = append(names, s.Name)
		versions = append(versions, s.Version)
		architectures = append(architectures, s.Architecture)
		sources = append(sources, s.Source)
		sourceVersions = append(sourceVersions, s.SourceVersion)
		fileNames = append(fileNames, s.FileName)
	}
	_, err := tx.Exec(ctx, `
		INSERT INTO index_spans (record, entered_leaf, key, sha256, relations, component, name, version, architecture, source, source_version, file_name)
		SELECT $1, $2, u.*
		  FROM unnest($3::bytea[], $4::bytea[], $5::bytea[], $6::text[], $7::text[], $8::text[], $9::text[], $10::text[], $11::text[], $12::text[]) u
		ON CONFLICT (record, left_leaf, key) DO UPDATE SET relations = EXCLUDED.relations, file_name = EXCLUDED.file_name`,
		record, entered, column(keys), column(files), column(relations), components, names, versions, architectures, sources, sourceVersions, fileNames)
	return err
}

// IndexRecord returns one page of the spans in an index's record that match q.
// The page is empty if the index has no record.
func (w *Writer) IndexRecord(ctx context.Context, q bus.RecordRequest) (page bus.RecordPage, err error) {
	oneSnapshot := pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}
	err = pgx.BeginTxFunc(ctx, w.pool, oneSnapshot, func(tx pgx.Tx) error {
		var record int64
		err := tx.QueryRow(ctx, `SELECT id, leaf FROM index_records WHERE suite = $1 AND index = $2`, q.Index.Suite, q.Index.Index).Scan(&record, &page.Through)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		rows, err := tx.Query(ctx, `
			SELECT sha256, relations, component, name, version, architecture, source, source_version, file_name, entered_leaf, left_leaf, keep
			  FROM index_spans
			 WHERE record = $1 AND (name = ANY($2::text[]) OR source = ANY($2::text[]) OR sha256 = ANY($3::bytea[] || ARRAY(
			       SELECT a.sha256::bytea FROM listing l JOIN artifacts a ON a.release = l.id
			        WHERE l.source = ANY($2::text[]) AND l.suite = ANY($6::text[]))))
			 ORDER BY entered_leaf, key OFFSET $4 LIMIT $5`,
			pgx.QueryExecModeCacheDescribe, record, q.Names, column(q.Files), q.Skip, bus.MaxSpans, q.Suites)
		page.Spans, err = collect(rows, err, scanSpan)
		return err
	})
	return page, wrap(fmt.Sprintf("reading the record of index %s of %s", q.Index.Index, q.Index.Suite), err)
}

func scanSpan(row pgx.CollectableRow) (indexrecord.Span, error) {
	var s indexrecord.Span
	err := row.Scan(digest{&s.SHA256}, digest{&s.Relations}, &s.Component, &s.Name, &s.Version, &s.Architecture,
		&s.Source, &s.SourceVersion, &s.FileName, &s.Entered, &s.Left, &s.Keep)
	return s, err
}

// FileOrigins serves [bus.Conn.FileOrigins].
func (w *Writer) FileOrigins(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileOrigin, error) {
	scan := func(row pgx.CollectableRow) (o bus.FileOrigin, _ error) {
		err := row.Scan(digest{&o.File}, &o.Source, &o.Version, &o.LogIndex, &o.IsWithdrawn, &o.IsWithdrawnByAdmin)
		return o, err
	}
	// A rollback does not repeat a withdrawal that it finds here, so the standby must have it.
	var origins []bus.FileOrigin
	err := w.txConfirmed(ctx, "looking for the origins of files", func(tx pgx.Tx) (bool, error) {
		rows, err := tx.Query(ctx, `
			SELECT f.sha256, COALESCE(first.source, ''), COALESCE(first.version, ''), first.index,
			       EXISTS (SELECT FROM covered_files c WHERE c.sha256 = f.sha256),
			       EXISTS (SELECT FROM covered_files c JOIN withdrawals w ON w.digest = c.withdrawal WHERE c.sha256 = f.sha256 AND c.role = 'admin')
			  FROM unnest($2::bytea[]) AS f (sha256)
			  LEFT JOIN LATERAL (
			       SELECT q.source, q.version, i.index
			         FROM artifacts a
			         JOIN releases r ON r.id = a.release AND r.logged_at IS NOT NULL
			         JOIN openings o ON o.id = a.release
			         JOIN requests q ON q.digest = o.request
			         JOIN decisions d ON d.release = a.release
			         LEFT JOIN log_entries i ON i.leaf = d.leaf
			        WHERE a.sha256 = f.sha256 AND a.suite = ANY($1::text[]) ORDER BY d.leaf LIMIT 1) first ON true`, suites, column(files))
		origins, err = collect(rows, err, scan)
		return slices.ContainsFunc(origins, func(o bus.FileOrigin) bool { return o.IsWithdrawn }), err
	})
	return origins, err
}

// OfferedIndexes returns the indexes whose contents [Writer.NoteOffered] has recorded.
func (w *Writer) OfferedIndexes(ctx context.Context) ([]pkgstatus.Index, error) {
	rows, err := w.pool.Query(ctx, `SELECT suite, index, decision FROM offered_indexes`)
	indexes, err := collect(rows, err, func(row pgx.CollectableRow) (pkgstatus.Index, error) {
		var x pkgstatus.Index
		err := row.Scan(&x.Suite, &x.Name, digest{&x.Decision})
		return x, err
	})
	return indexes, wrap("reading which indexes are counted", err)
}

// NoteOffered records that the index x offers (lists) files to its users, and replaces its
// earlier contents. From this record the dashboard rates each package, by whether its
// published version was reproduced. suites are the suites whose decisions count for the
// index. NoteOffered records nothing if x is not the last signed version, or is already
// recorded.
func (w *Writer) NoteOffered(ctx context.Context, x pkgstatus.Index, suites []string, files []pkgstatus.OfferedFile) error {
	return w.txAsync(ctx, fmt.Sprintf("noting the versions in index %s of %s", x.Name, x.Suite), func(tx pgx.Tx) error {
		if err := lockOffered(ctx, tx, x.Suite); err != nil {
			return err
		}
		// Check before the insert, to detect the suite's first index.
		if err := rateAgainIfWithoutIndex(ctx, tx, x.Suite); err != nil {
			return err
		}
		// Among the signed versions of an index, the column reads is true only for the
		// last.
		noted, err := tx.Exec(ctx, `
			INSERT INTO offered_indexes AS x (suite, index, decision)
			SELECT suite, index, decision FROM index_progress WHERE (suite, index, decision) = ($1, $2, $3::bytea) AND reads AND state = 'signed'
			ON CONFLICT (suite, index) DO UPDATE SET decision = EXCLUDED.decision WHERE x.decision <> EXCLUDED.decision`, x.Suite, x.Name, x.Decision[:])
		if err != nil || noted.RowsAffected() == 0 {
			return err
		}
		return replaceOffered(ctx, tx, x, suites, files)
	})
}

// ForgetOffered deletes the recorded contents of the index x.
func (w *Writer) ForgetOffered(ctx context.Context, x pkgstatus.Index) error {
	return w.txAsync(ctx, fmt.Sprintf("forgetting the versions in index %s of %s", x.Name, x.Suite), func(tx pgx.Tx) error {
		if err := lockOffered(ctx, tx, x.Suite); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `DELETE FROM offered_indexes WHERE (suite, index) = ($1, $2)`, x.Suite, x.Name); err != nil {
			return err
		}
		// Check after the delete, to detect that the suite's last index is gone.
		if err := rateAgainIfWithoutIndex(ctx, tx, x.Suite); err != nil {
			return err
		}
		return replaceOffered(ctx, tx, x, nil, nil)
	})
}

// lockOffered takes an advisory lock that serializes changes to the recorded contents of a
// suite's indexes.
func lockOffered(ctx context.Context, tx pgx.Tx, suite string) error {
	_, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "offered versions of "+suite)
	return err
}

// rateAgainIfWithoutIndex queues all packages of suite for a new rating if no index of the
// suite is recorded. Recording the first index, or deleting the last, also changes the
// rating of packages that no index lists.
func rateAgainIfWithoutIndex(ctx context.Context, tx pgx.Tx, suite string) error {
	_, err := tx.Exec(ctx, `
		INSERT INTO unrated SELECT release FROM standings WHERE suite = $1 AND NOT EXISTS (SELECT FROM offered_indexes WHERE suite = $1)`, suite)
	return err
}

// replaceOffered updates the recorded versions of the index x to match files. It writes
// only the differences, and queues the affected packages for a new rating.
func replaceOffered(ctx context.Context, tx pgx.Tx, x pkgstatus.Index, suites []string, files []pkgstatus.OfferedFile) error {
	digests := make([]attest.Digest, len(files))
	sources := make([]string, len(files))
	versions := make([]string, len(files))
	architectures := make([]string, len(files))
	for i, f := range files {
		digests[i] = f.SHA256
		sources[i] = f.Source
		versions[i] = f.Version
		architectures[i] = f.Architecture
	}
	// The CTE "now" holds the versions that the index lists: those of the releases that
	// built each file, or else the version from the index. The CTE "before" holds the
	// recorded versions, and "changed" holds the difference between the two.
	//
	// PostgreSQL never runs a full join as a nested loop, so a large index stays fast
	// whatever the planner estimates.
	_, err := tx.Exec(ctx, `
		WITH now AS (
		     SELECT DISTINCT COALESCE(l.suite, $1) AS suite, COALESCE(l.source, u.source) AS source, COALESCE(l.version, u.version) AS version,
		            COALESCE(l.architecture, u.architecture) AS architecture, true AS is_listed
		       FROM unnest($4::bytea[], $5::text[], $6::text[], $7::text[]) AS u (sha256, source, version, architecture)
		       LEFT JOIN LATERAL (SELECT l.suite, l.source, l.version, l.architecture FROM artifacts a JOIN listing l ON l.id = a.release
		                           WHERE a.sha256 = u.sha256 AND a.suite = ANY($3::text[]) OFFSET 0) l ON true),
		before AS (
		     SELECT suite, source, version, architecture, ctid AS row FROM offered_versions WHERE (index_suite, index) = ($1, $2)),
		changed AS (
		     SELECT * FROM now FULL JOIN before USING (suite, source, version, architecture) WHERE is_listed IS NULL OR before.row IS NULL),
		gone AS (
		     DELETE FROM offered_versions WHERE ctid = ANY(ARRAY(SELECT c.row FROM changed c WHERE c.is_listed IS NULL))),
		added AS (
		     INSERT INTO offered_versions (index_suite, index, suite, source, version, architecture)
		     SELECT $1, $2, suite, source, version, architecture FROM changed WHERE is_listed)
		INSERT INTO unrated
		SELECT l.id FROM (SELECT DISTINCT suite, source FROM changed) c
		 CROSS JOIN LATERAL (SELECT DISTINCT ON (architecture) id FROM listing WHERE (source, suite) = (c.source, c.suite)) l`,
		x.Suite, x.Name, suites, column(digests), sources, versions, architectures)
	if err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicEvents) // wakes the loop that rates packages
}
