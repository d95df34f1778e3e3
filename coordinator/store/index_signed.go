package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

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
