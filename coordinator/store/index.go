package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// A request to sign a repository index stays in the state waiting through these calls:
//
//  1. RequestIndex or ContinueIndex stores it.
//  2. ClaimIndexes leases it, and DecideIndex stores the signer's decision.
//  3. Once the decision is in the published log, ClaimIndexes leases it again, and
//     FinishIndex stores the signatures. The state becomes signed.
//
// Instead of completing a step, RetryIndex postpones it, and EndIndex refuses the request.
//
// The column index_progress.reads is true while a request's files are kept for the signer
// to read. Among the signed versions of an index, that holds only for the last.

// RequestIndex stores a request to sign a repository index, and queues it for the signer.
// If any of its files are not completely uploaded, it returns their digests and does not
// queue the request. A request that was refused earlier is queued again; one that is
// waiting or signed keeps its state.
//
// It returns [coordinator.ErrTooLate] if the request was signed and a later version has
// been signed since, and [coordinator.ErrQuota] if too many requests wait for the index.
func (w *Writer) RequestIndex(ctx context.Context, n coordinator.NewIndex) (missing []attest.Digest, err error) {
	missing, _, err = w.requestIndex(ctx, n, nil)
	return missing, err
}

// ContinueIndex is like [Writer.RequestIndex], but queues n only if it directly follows
// lastSigned, the request of the signed version on which n builds. If another request for
// the index is waiting, or a request other than lastSigned was signed most recently, it
// returns that other request as ahead instead. It skips this check if n is already waiting
// or signed.
func (w *Writer) ContinueIndex(ctx context.Context, n coordinator.NewIndex, lastSigned attest.Digest) (missing []attest.Digest, ahead attest.Digest, err error) {
	return w.requestIndex(ctx, n, &lastSigned)
}

// LastSignedIndex returns the request of the last signed version of an index, or zero if
// there is none.
func (w *Writer) LastSignedIndex(ctx context.Context, suite, index string) (request attest.Digest, err error) {
	// Among signed versions, the column reads is true only for the last.
	err = w.pool.QueryRow(ctx, `SELECT (SELECT request FROM index_progress WHERE suite = $1 AND index = $2 AND reads AND state = 'signed' LIMIT 1)`,
		suite, index).Scan(digest{&request})
	return request, wrap(fmt.Sprintf("reading the last signed index %s of %s", index, suite), err)
}

// requestAhead returns a request for q's index that is waiting, or that is the last signed
// version and differs from lastSigned. It returns zero if there is none. It uses one
// statement, so that it cannot miss a request that is being signed concurrently.
func requestAhead(ctx context.Context, tx pgx.Tx, q attest.IndexRequest, lastSigned attest.Digest) (ahead attest.Digest, err error) {
	err = tx.QueryRow(ctx, `
		SELECT (SELECT request FROM index_progress
		         WHERE suite = $1 AND index = $2 AND reads AND (state = 'waiting' OR state = 'signed' AND request <> $3::bytea)
		         ORDER BY waits_since LIMIT 1)`, q.Suite, q.Index, lastSigned[:]).Scan(digest{&ahead})
	return ahead, err
}

// requestIndex implements [Writer.RequestIndex] if lastSigned is nil, and otherwise
// [Writer.ContinueIndex].
func (w *Writer) requestIndex(ctx context.Context, n coordinator.NewIndex, lastSigned *attest.Digest) (missing []attest.Digest, ahead attest.Digest, err error) {
	encoded, err := n.Envelope.Encode()
	if err != nil {
		return nil, ahead, err
	}
	q := n.Request
	err = w.tx(ctx, fmt.Sprintf("storing the request for index %s of %s", q.Index, q.Suite), func(tx pgx.Tx) error {
		missing = nil
		ahead = attest.Digest{}
		// Serialize the requests for this index, so that the checks below hold until the
		// commit.
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "requests for "+q.Suite+" "+q.Index); err != nil {
			return err
		}
		var state string
		var replaced bool // signed, and a later version was signed since
		err := tx.QueryRow(ctx, `SELECT state, state = 'signed' AND NOT reads FROM index_progress WHERE request = $1 FOR NO KEY UPDATE`, n.Digest[:]).
			Scan(&state, &replaced)
		if replaced {
			return coordinator.ErrTooLate
		}
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		known := err == nil
		if known {
			if err := replaceIndexSignature(ctx, tx, n.Digest, encoded); err != nil {
				return err
			}
		}
		// A request that is waiting or signed keeps its state. Only a new or refused
		// request goes on to be queued.
		if known && state != bus.IndexRefused {
			return nil
		}
		// If another request is ahead or files are missing, the transaction succeeds
		// without queuing the request. The results ahead and missing report why.
		if lastSigned != nil {
			ahead, err = requestAhead(ctx, tx, q, *lastSigned)
			if err != nil || !ahead.IsZero() {
				return err
			}
		}
		missing, err = missingFiles(ctx, tx, n.Files)
		if err != nil || len(missing) > 0 {
			return err
		}
		var waiting int
		if err := tx.QueryRow(ctx, `SELECT count(*) FROM index_progress WHERE state = 'waiting' AND suite = $1 AND index = $2`, q.Suite, q.Index).Scan(&waiting); err != nil {
			return err
		}
		if waiting >= coordinator.MaxWaitingIndexes {
			return coordinator.ErrQuota
		}
		// Store the request, or restart a refused one, and reference its files so that they
		// are kept.
		digests, sizes := fileColumns(n.Files)
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO index_requests (digest, envelope, publisher, suite, index, sha256, size) VALUES ($1::bytea, $2, $3, $4, $5, $6::bytea, $7)
			ON CONFLICT DO NOTHING`, n.Digest[:], encoded, q.Publisher, q.Suite, q.Index, q.File.SHA256[:], q.File.Size)
		exec(b, `
			INSERT INTO index_progress AS p (request, suite, index, reason) VALUES ($1::bytea, $2, $3, 'waiting for the signer''s decision')
			ON CONFLICT (request) DO UPDATE SET state = 'waiting', reason = excluded.reason, verdict = NULL, overtaken = 0, attempts = 0, reads = true,
			       waits_since = excluded.waits_since, claimable_at = excluded.claimable_at
			 WHERE p.state = 'refused'`, n.Digest[:], q.Suite, q.Index)
		exec(b, `
			INSERT INTO index_request_files (request, sha256, size) SELECT $1::bytea, u.* FROM unnest($2::bytea[], $3::bigint[]) u
			ON CONFLICT DO NOTHING`, n.Digest[:], digests, sizes)
		markNamed(b, digests, sizes)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicIndex)
	})
	if err != nil {
		return nil, attest.Digest{}, err
	}
	return missing, ahead, nil
}

// replaceIndexSignature replaces the stored envelope of an index request, because a
// publisher may submit the same request again with another signature. A decided request
// keeps its envelope, because the evidence needs the signature that the decision's policy
// accepts. The caller must have locked the request's row in index_progress.
func replaceIndexSignature(ctx context.Context, tx pgx.Tx, request attest.Digest, envelope []byte) error {
	_, err := tx.Exec(ctx, `
		UPDATE index_requests SET envelope = $2
		 WHERE digest = $1 AND envelope <> $2 AND (SELECT decision IS NULL FROM index_progress WHERE request = $1)`, request[:], envelope)
	return err
}

// ClaimIndexes leases up to limit index requests for the duration lease. For each index,
// only the request that has waited longest is eligible. A decided request becomes eligible
// once a published checkpoint covers its decision, and its job then includes that decision.
func (w *Writer) ClaimIndexes(ctx context.Context, limit int, lease time.Duration) ([]coordinator.IndexJob, error) {
	var jobs []coordinator.IndexJob
	err := w.txConfirmed(ctx, "leasing requested indexes", func(tx pgx.Tx) (bool, error) {
		// OFFSET 0 keeps the planner from turning the subquery into a join.
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT k.request FROM index_progress k
			        WHERE k.state = 'waiting' AND k.claimable_at <= `+asOf+`
			          AND EXISTS (SELECT FROM ready_indexes r WHERE r.request = k.request OFFSET 0)
			        ORDER BY k.waits_since LIMIT $1 FOR NO KEY UPDATE OF k SKIP LOCKED)
			UPDATE index_progress p SET claimable_at = clock_timestamp() + $2, fence = p.fence + 1, attempts = p.attempts + 1
			  FROM u
			  JOIN index_requests q ON q.digest = u.request
			 WHERE p.request = u.request
			RETURNING p.request, q.envelope, p.fence, p.attempts, p.overtaken, p.decision`, limit, lease)
		var decisions []attest.Digest
		jobs, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.IndexJob, error) {
			var j coordinator.IndexJob
			var decision attest.Digest
			err := row.Scan(digest{&j.Request}, asEnvelope(&j.Envelope), &j.Fence, &j.Attempts, &j.Overtaken, digest{&decision})
			decisions = append(decisions, decision)
			return j, err
		})
		if err != nil {
			return false, err
		}
		for i, d := range decisions {
			if d.IsZero() {
				continue
			}
			if err := tx.QueryRow(ctx, `
				SELECT b.envelope, i.index FROM index_decisions d
				  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
				  JOIN log_entries i ON i.leaf = d.leaf
				 WHERE d.digest = $1`, d[:]).Scan(asEnvelope(&jobs[i].Decision), &jobs[i].LogIndex); err != nil {
				return false, err
			}
		}
		return len(jobs) > 0, nil
	})
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

// DecideIndex stores the decision d with its log entry, and ends the job's lease. It
// returns [coordinator.ErrTooLate] if d's predecessor is not the newest decision about the
// index, and [coordinator.ErrSuperseded] if d's policy was replaced or has expired.
func (w *Writer) DecideIndex(ctx context.Context, j coordinator.IndexJob, d coordinator.IndexDecision) error {
	return w.tx(ctx, "storing the decision about the index of request "+j.Request.Short(), func(tx pgx.Tx) error {
		held, err := holdPolicy(ctx, tx)
		if err != nil {
			return err
		}
		if held.endReason(d.Decision.PolicySerial, d.Expires) != "" {
			return coordinator.ErrSuperseded
		}
		if err := indexLease(j).end(ctx, tx); err != nil {
			return err
		}
		var newest attest.Digest
		err = tx.QueryRow(ctx, `SELECT digest FROM index_decisions WHERE suite = $1 AND index = $2 ORDER BY leaf DESC LIMIT 1`,
			d.Decision.Suite, d.Decision.Index).Scan(digest{&newest})
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		if newest != d.Decision.Previous {
			return coordinator.ErrTooLate
		}
		// The zero digest means that the entry is under no release's embargo.
		leaf, err := appendEntry(ctx, tx, d.Entry, attest.Digest{})
		if err != nil {
			return err
		}
		decision, body := d.Envelope.Digest(), translog.BodyDigest(d.Envelope)
		b := &pgx.Batch{}
		exec(b, `INSERT INTO index_decisions (digest, request, suite, index, body, leaf) VALUES ($1::bytea, $2::bytea, $3, $4, $5::bytea, $6)`,
			decision[:], j.Request[:], d.Decision.Suite, d.Decision.Index, body[:], leaf)
		exec(b, `
			UPDATE index_progress SET decision = $2::bytea, verdict = $3, reason = 'decided, waiting for the log'
			 WHERE request = $1`, j.Request[:], decision[:], d.Verdict)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicIndex)
	})
}

// FinishIndex stores the signatures of an index with their evidence and log entries, and
// marks the request as signed. Repeating the call with the same signatures succeeds and
// changes nothing, so a caller can retry after an ambiguous error.
func (w *Writer) FinishIndex(ctx context.Context, j coordinator.IndexJob, s coordinator.SignedIndex) error {
	decision := j.Decision.Digest()
	return w.tx(ctx, "storing the signatures of the index of request "+j.Request.Short(), func(tx pgx.Tx) error {
		if err := indexLease(j).end(ctx, tx); err != nil {
			// An earlier call may have ended the lease and stored these signatures.
			var stored bool
			queryErr := tx.QueryRow(ctx, `
				SELECT EXISTS (SELECT FROM index_signed WHERE decision = $1 AND signatures = $2::bytea[])`, decision[:], s.Signatures).Scan(&stored)
			if queryErr != nil || stored {
				return queryErr
			}
			return err
		}
		b := &pgx.Batch{}
		first, err := logSigner(ctx, tx, b, &s)
		if err != nil {
			return err
		}
		second, err := logSigner(ctx, tx, b, s.Second)
		if err != nil {
			return err
		}
		exec(b, `
			INSERT INTO index_signed (decision, kinds, evidence, certificate, signatures, leaf, second_certificate, second_signatures, second_leaf)
			VALUES ($1::bytea, $2, $3, $4, $5, $6, $7, $8, $9)`,
			decision[:], s.Kinds, s.Evidence, first.certificate, first.signatures, first.leaf, second.certificate, second.signatures, second.leaf)
		exec(b, `UPDATE index_progress SET state = 'signed', reason = 'signed', claimable_at = NULL WHERE request = $1`, j.Request[:])
		// The signer needs only this version to decide about the next one, so release the
		// files of older versions.
		exec(b, `
			WITH older AS (UPDATE index_progress p SET reads = false FROM index_progress signed
			                WHERE signed.request = $1 AND p.suite = signed.suite AND p.index = signed.index
			                  AND p.reads AND p.state <> 'waiting' AND p.request <> $1 RETURNING p.request)
			DELETE FROM index_request_files n USING older WHERE n.request = older.request`, j.Request[:])
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicIndex)
	})
}

// indexSigner holds the columns of index_signed for one of the up to two certificates that
// sign an index. Nil fields are NULL.
type indexSigner struct {
	certificate *string
	signatures  [][]byte
	leaf        *int64
}

// logSigner appends the statement about one certificate's signatures to the log, and adds a
// command to b that stores the certificate. If s is nil, it returns a zero indexSigner.
func logSigner(ctx context.Context, tx pgx.Tx, b *pgx.Batch, s *coordinator.SignedIndex) (indexSigner, error) {
	if s == nil {
		return indexSigner{}, nil
	}
	leaf, err := appendEntry(ctx, tx, s.Entry, attest.Digest{})
	if err != nil {
		return indexSigner{}, err
	}
	queueCertificate(b, s.Fingerprint, s.Certificate)
	return indexSigner{&s.Fingerprint, s.Signatures, &leaf}, nil
}

// RetryIndex schedules the job's next attempt at retryAt. If redecide is true, it discards
// the job's decision, so that the signer decides again, and counts that in the column
// overtaken. An empty reason keeps the stored reason.
func (w *Writer) RetryIndex(ctx context.Context, j coordinator.IndexJob, reason string, retryAt time.Time, redecide bool) error {
	return w.txAsync(ctx, "ending the lease of the index of request "+j.Request.Short(), func(tx pgx.Tx) error {
		if err := indexLease(j).extend(ctx, tx, retryAt); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `
			UPDATE index_progress SET reason = CASE WHEN $3 THEN reason ELSE $2 END,
			       decision = CASE WHEN NOT $4 THEN decision END, overtaken = overtaken + $4::integer
			 WHERE request = $1`, j.Request[:], attest.CleanReason(reason), reason == "", redecide)
		if err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicIndex) // lets waiting clients see the reason
	})
}

// EndIndex marks the job's request as refused, with reason and code. A nil verdict keeps
// the stored verdict. If the request has a decision, its files are kept, because the next
// decision about the index builds on it.
func (w *Writer) EndIndex(ctx context.Context, j coordinator.IndexJob, reason string, code bus.Code, verdict *bus.IndexVerdict) error {
	return w.tx(ctx, "refusing the index of request "+j.Request.Short(), func(tx pgx.Tx) error {
		if err := indexLease(j).end(ctx, tx); err != nil {
			return err
		}
		b := &pgx.Batch{}
		// The column codes maps the text of the reason to the code, so that the code stops
		// applying when the reason changes.
		exec(b, `
			UPDATE index_progress SET state = 'refused', reason = $2, codes = jsonb_build_object($2::text, $4::text),
			       verdict = COALESCE($3, verdict), claimable_at = NULL, reads = decision IS NOT NULL
			 WHERE request = $1`, j.Request[:], attest.CleanReason(reason), verdict, string(code))
		exec(b, `DELETE FROM index_request_files WHERE request = $1 AND NOT (SELECT reads FROM index_progress WHERE request = $1)`, j.Request[:])
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicIndex)
	})
}

// Index returns the status of an index request, with its signatures if it is signed.
func (w *Writer) Index(ctx context.Context, request attest.Digest) (*bus.IndexStatus, error) {
	s := &bus.IndexStatus{Request: request}
	var kinds []string
	var first, second indexSigner
	err := w.txConfirmed(ctx, "reading the index of request "+request.Short(), func(tx pgx.Tx) (bool, error) {
		err := tx.QueryRow(ctx, `
			SELECT q.publisher, q.suite, q.index, q.sha256, p.state,
			       COALESCE((SELECT 'waiting for an earlier request for this index, which is ' || first.reason FROM index_progress first
			                  WHERE p.state = 'waiting' AND first.state = 'waiting' AND first.suite = p.suite AND first.index = p.index
			                    AND (first.waits_since, first.request) < (p.waits_since, p.request)
			                  ORDER BY first.waits_since, first.request LIMIT 1), p.reason),
			       COALESCE(p.codes ->> p.reason, ''), p.verdict, q.stored_at, i.index, s.kinds, s.certificate, s.signatures, s.second_certificate, s.second_signatures
			  FROM index_requests q
			  JOIN index_progress p ON p.request = q.digest
			  LEFT JOIN index_decisions d ON d.digest = p.decision
			  LEFT JOIN log_entries i ON i.leaf = d.leaf
			  LEFT JOIN index_signed s ON s.decision = p.decision
			 WHERE q.digest = $1`, request[:]).
			Scan(&s.Publisher, &s.Suite, &s.Index, digest{&s.SHA256}, &s.State, &s.Reason, &s.Code, &s.Verdict, timestamp{&s.Requested}, &s.LogIndex,
				&kinds, &first.certificate, &first.signatures, &second.certificate, &second.signatures)
		return s.State != bus.IndexWaiting, err
	})
	if err != nil {
		return nil, err
	}
	for _, signer := range []indexSigner{first, second} {
		for i, signature := range signer.signatures {
			s.Signatures = append(s.Signatures, bus.SignatureStatus{Certificate: *signer.certificate, Kind: kinds[i], Signature: signature})
		}
	}
	return s, nil
}

// IndexEvidence returns the evidence bundle of a signed index.
func (w *Writer) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error) {
	var bundle []byte
	err := w.pool.QueryRow(ctx, `
		SELECT s.evidence FROM index_progress p JOIN index_signed s ON s.decision = p.decision WHERE p.request = $1`, request[:]).Scan(&bundle)
	return bundle, wrap("reading the evidence of the index of request "+request.Short(), err)
}

// LastSignedIndexes returns the decision about the last signed version of each index.
func (w *Writer) LastSignedIndexes(ctx context.Context) ([]*attest.Envelope, error) {
	// The column reads is true while the signer may need a request's files. Among signed
	// versions, that holds only for the last.
	rows, err := w.pool.Query(ctx, `
		SELECT b.envelope
		  FROM index_progress p
		  JOIN index_decisions d ON d.digest = p.decision
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		 WHERE p.reads AND p.state = 'signed'`)
	decisions, err := collect(rows, err, scanEnvelope)
	return decisions, wrap("reading the last signed indexes", err)
}

// IndexSigners returns the fingerprints of the certificates that have signed the index of a decision.
func (w *Writer) IndexSigners(ctx context.Context, decision attest.Digest) (fingerprints []string, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT array_remove(ARRAY[certificate, second_certificate]::text[], NULL) FROM index_signed WHERE decision = $1`,
		decision[:]).Scan(&fingerprints)
	return fingerprints, wrap("reading which keys have signed an index", err)
}

// WithdrawnSince returns the sorted digests of the files that were withdrawn after
// decision, a decision about an index, and that the next version of the index may not list.
//
// It applies the signer's rule; see [translog.Follower.WithdrawnFiles]. A withdrawal counts
// if it is by an admin or by the index's publisher, or if it concerns an item that was lost
// in a database restore (lost_items). Another publisher's withdrawal counts only if the
// file is withdrawn in every release that has it.
func (w *Writer) WithdrawnSince(ctx context.Context, decision attest.Digest) ([]attest.Digest, error) {
	// The views covered_files and covered_artifacts list the files that withdrawals cover.
	rows, err := w.pool.Query(ctx, `
		WITH decided AS MATERIALIZED (
		     SELECT d.leaf, q.publisher FROM index_decisions d JOIN index_requests q ON q.digest = d.request WHERE d.digest = $1),
		later AS MATERIALIZED (
		     SELECT w.digest AS withdrawal, false AS lost FROM withdrawals w WHERE w.leaf > (SELECT leaf FROM decided)
		     UNION ALL
		     SELECT i.id, true FROM lost_items i WHERE i.leaf > (SELECT leaf FROM decided))
		SELECT DISTINCT f.sha256
		  FROM later JOIN covered_files f USING (withdrawal)
		 WHERE later.lost OR f.role = 'admin' OR f.author = (SELECT publisher FROM decided)
		    OR NOT EXISTS (SELECT FROM artifacts a
		                    WHERE a.sha256 = f.sha256
		                      AND NOT EXISTS (SELECT FROM covered_artifacts c WHERE c.release = a.release AND c.position = a.position OFFSET 0))
		 ORDER BY f.sha256`, decision[:])
	files, err := collect(rows, err, scanDigest)
	return files, wrap("looking for files that were withdrawn after an index was decided", err)
}

// WithdrawalsCovering returns the withdrawals in the log's tree that cover any of files,
// and that the admins have not lifted (canceled).
func (w *Writer) WithdrawalsCovering(ctx context.Context, files []attest.Digest) ([]coordinator.LoggedWithdrawal, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT w.envelope, i.index
		  FROM withdrawals w JOIN log_entries i ON i.leaf = w.leaf
		 WHERE w.digest IN (SELECT withdrawal FROM covered_files WHERE sha256 = ANY($1::bytea[]))`, column(files))
	withdrawals, err := collect(rows, err, func(row pgx.CollectableRow) (l coordinator.LoggedWithdrawal, _ error) {
		err := row.Scan(asEnvelope(&l.Statement), &l.Entry)
		return l, err
	})
	return withdrawals, wrap("reading the withdrawals of listed files", err)
}

// RevokedSince returns the sorted fingerprints of the certificates that were revoked after
// decision, a decision about an index.
func (w *Writer) RevokedSince(ctx context.Context, decision attest.Digest) ([]string, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT DISTINCT r.certificate
		  FROM logged_revocations r JOIN index_decisions d ON r.leaf > d.leaf
		 WHERE d.digest = $1
		 ORDER BY r.certificate`, decision[:])
	fingerprints, err := collect(rows, err, pgx.RowTo[string])
	return fingerprints, wrap("looking for keys that were revoked after an index was decided", err)
}
