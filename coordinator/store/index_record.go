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
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// spanBatchSize limits the spans in one statement, so that a large index does not hit the
// statement timeout. An [indexformat.Span] is the range of versions of a repository index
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
func (w *Writer) RecordIndex(ctx context.Context, decision attest.Digest, listed []*indexformat.Span, keep int) error {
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
func spanKey(s *indexformat.Span) attest.Digest {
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
func compareSpans(ctx context.Context, tx pgx.Tx, record int64, listed []*indexformat.Span) (changed []*indexformat.Span, gone []attest.Digest, err error) {
	// unmatched starts with all of listed, and loses each span that is stored unchanged.
	unmatched := make(map[attest.Digest]*indexformat.Span, len(listed))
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
func upsertSpans(ctx context.Context, tx pgx.Tx, record, entered int64, spans []*indexformat.Span) error {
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

// IndexRecord returns one page of the spans in an index's record that match q's names or
// files. The page is empty if the index has no record.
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
			 WHERE record = $1 AND (name = ANY($2::text[]) OR source = ANY($2::text[]) OR sha256 = ANY($3::bytea[]))
			 ORDER BY entered_leaf, key OFFSET $4 LIMIT $5`,
			pgx.QueryExecModeCacheDescribe, record, q.Names, column(q.Files), q.Skip, bus.MaxSpans)
		page.Spans, err = collect(rows, err, scanSpan)
		return err
	})
	return page, wrap(fmt.Sprintf("reading the record of index %s of %s", q.Index.Index, q.Index.Suite), err)
}

func scanSpan(row pgx.CollectableRow) (indexformat.Span, error) {
	var s indexformat.Span
	err := row.Scan(digest{&s.SHA256}, digest{&s.Relations}, &s.Component, &s.Name, &s.Version, &s.Architecture,
		&s.Source, &s.SourceVersion, &s.FileName, &s.Entered, &s.Left, &s.Keep)
	return s, err
}
