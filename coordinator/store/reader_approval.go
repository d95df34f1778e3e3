package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Approved returns up to limit approvals that match f and whose decision is in the
// published log, newest decision first. An approval is several people's permission to sign
// a file or tag that nobody rebuilt.
func (r *Reader) Approved(ctx context.Context, f coordinator.ApprovedFilter, limit int) ([]coordinator.ApprovedView, error) {
	// f.ID and f.SHA256 are hexadecimal prefixes, which the query pads to a range of
	// digests. Plan the query for each call, because its selectivity depends on the
	// argument values.
	rows, err := r.pool.Query(ctx, `
		SELECT approval, kind, suite, name, source, tag_text, size, sha256, reason, approved_at, ends_at, state, state_reason,
		       decision, approvers, threshold, eligible, certificate, policy, log_index, decided_at, signed_at, signed_for
		  FROM approved
		 WHERE approval BETWEEN decode(rpad($1, 64, '0'), 'hex') AND decode(rpad($1, 64, 'f'), 'hex')
		   AND sha256 BETWEEN decode(rpad($2, 64, '0'), 'hex') AND decode(rpad($2, 64, 'f'), 'hex')
		   AND ($3 = '' OR kind = $3) AND ($4 = '' OR suite = $4) AND ($5 = '' OR name = $5) AND ($6::bigint = 0 OR log_index < $6)
		 ORDER BY log_index DESC LIMIT $7`, pgx.QueryExecModeCacheDescribe, f.ID, f.SHA256, f.Kind, f.Suite, f.Name, f.Before, limit)
	found, err := collect(rows, err, scanApproved)
	return found, wrap("listing signatures by approval", err)
}

func scanApproved(row pgx.CollectableRow) (v coordinator.ApprovedView, err error) {
	err = row.Scan(digest{&v.ID}, &v.Kind, &v.Suite, &v.Name, &v.Source, &v.Text, &v.Size, digest{&v.SHA256}, &v.Why, timestamp{&v.At}, timestamp{&v.Until}, &v.State, &v.Reason,
		digest{&v.Decision}, &v.Approvers, &v.Threshold, &v.Eligible, &v.Certificate, digest{&v.Policy}, &v.LogIndex, timestamp{&v.Decided}, timestamp{&v.Signed}, digest{&v.SignedFor})
	return v, err
}

// ApprovedSignature returns the binary signature of a signed approval, even if it is withdrawn.
func (r *Reader) ApprovedSignature(ctx context.Context, approval attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading the signature of approval "+approval.Short(), `SELECT signature FROM approved_evidence WHERE approval = $1`, approval[:])
}

// ApprovedEvidence returns the evidence of a signed approval, even if it is withdrawn.
func (r *Reader) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading the evidence of approval "+approval.Short(), `SELECT evidence FROM approved_evidence WHERE approval = $1`, approval[:])
}
