package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// ClaimApproved leases up to limit waiting approvals for the duration lease, starting with
// those that have been due longest. An approval is several people's permission to sign a
// file or tag that nobody rebuilt. The signer handles it in two steps: it first issues a
// decision, and signs only when that decision is in the published log. So an approval is
// leased only if it has no decision, or if a published checkpoint covers its decision.
func (w *Writer) ClaimApproved(ctx context.Context, limit int, lease time.Duration) ([]coordinator.ApprovedJob, error) {
	var jobs []coordinator.ApprovedJob
	err := w.txConfirmed(ctx, "leasing approvals", func(tx pgx.Tx) (bool, error) {
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT k.approval FROM approval_progress k
			        WHERE k.state = 'waiting' AND k.claimable_at <= `+asOf+`
			          AND EXISTS (SELECT FROM ready_approvals r WHERE r.approval = k.approval OFFSET 0)
			        ORDER BY k.claimable_at LIMIT $1 FOR NO KEY UPDATE OF k SKIP LOCKED)
			UPDATE approval_progress p SET claimable_at = clock_timestamp() + $2, fence = p.fence + 1, attempts = p.attempts + 1,
			       reason = CASE WHEN p.reason = $3 THEN 'logged, waiting for the signature' ELSE p.reason END
			  FROM u
			  LEFT JOIN withdrawn_approvals w ON w.approval = u.approval
			 WHERE p.approval = u.approval
			RETURNING p.envelope, p.hash_state, p.fence, p.attempts, p.decision, COALESCE(`+withdrawnBecause+`, ''),
			          -- The number of decisions since the approval began to wait.
			          (SELECT count(*) FROM approved_decisions d WHERE d.approval = p.approval AND d.stored_at >= p.waits_since)`, limit, lease, awaitsLog)
		jobs, err = collect(rows, err, func(row pgx.CollectableRow) (j coordinator.ApprovedJob, err error) {
			err = row.Scan(asEnvelope(&j.Envelope), (*[]byte)(&j.State), &j.Fence, &j.Attempts, digest{&j.Decision}, &j.Withdrawn, &j.Decisions)
			return j, err
		})
		return len(jobs) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

// DecideApproved stores the decision d with its log entry, and ends the job's lease. It
// returns [coordinator.ErrSuperseded] if the decision's policy was replaced or has expired,
// [coordinator.ErrFenced] if the lease was lost, and the error of [checkSignable] if the
// bytes may no longer be signed.
func (w *Writer) DecideApproved(ctx context.Context, j coordinator.ApprovedJob, d coordinator.ApprovedDecision) error {
	id, decision := j.Envelope.Digest(), d.Envelope.Digest()
	return w.tx(ctx, "storing the decision about approval "+id.Short(), func(tx pgx.Tx) error {
		held, err := holdPolicy(ctx, tx)
		if err != nil {
			return err
		}
		if held.endReason(d.Decision.PolicySerial, d.Expires) != "" {
			return coordinator.ErrSuperseded
		}
		if err := lockApprovals(ctx, tx); err != nil {
			return err
		}
		if err := approvalLease(j).end(ctx, tx); err != nil {
			return err
		}
		if err := checkSignable(ctx, tx, d.Decision.Approved(), d.Decision.Decided); err != nil {
			return err
		}
		if err := logApprovedDecision(ctx, tx, d); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			UPDATE approval_progress SET decision = $2::bytea, reason = $3 WHERE approval = $1`, id[:], decision[:], awaitsLog); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicApproval)
	})
}

// logApprovedDecision stores d and appends it to the log, unless it is already stored.
// Asking the signer twice within one second can yield the same statement, and monitors
// raise an alarm if it is logged twice.
func logApprovedDecision(ctx context.Context, tx pgx.Tx, d coordinator.ApprovedDecision) error {
	decision := d.Envelope.Digest()
	body := translog.BodyDigest(d.Envelope)
	approval := d.Decision.Approval.Digest()
	var logged bool
	if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM approved_decisions WHERE digest = $1)`, decision[:]).Scan(&logged); err != nil || logged {
		return err
	}
	// The zero digest means that the entry is under no release's embargo.
	leaf, err := appendEntry(ctx, tx, d.Entry, attest.Digest{})
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		INSERT INTO approved_decisions (digest, approval, approvers, threshold, eligible, certificate, policy, body, leaf)
		VALUES ($1::bytea, $2::bytea, $3, $4, $5, $6, $7::bytea, $8::bytea, $9)`,
		decision[:], approval[:], d.Decision.Approvers, d.Decision.Threshold, d.Decision.Eligible, d.Decision.Certificate, d.Decision.Policy[:], body[:], leaf)
	return err
}

// RetryApproved schedules the job's next attempt at retryAt. If redecide is true, it
// discards the job's decision, so that the signer decides again. An empty reason keeps the
// stored reason.
func (w *Writer) RetryApproved(ctx context.Context, j coordinator.ApprovedJob, reason string, retryAt time.Time, redecide bool) error {
	id := j.Envelope.Digest()
	return w.txAsync(ctx, "ending the lease of approval "+id.Short(), func(tx pgx.Tx) error {
		if err := approvalLease(j).extend(ctx, tx, retryAt); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			UPDATE approval_progress SET reason = CASE WHEN $3 THEN reason ELSE $2 END, decision = CASE WHEN NOT $4 THEN decision END
			 WHERE approval = $1`, id[:], attest.CleanReason(reason), reason == "", redecide); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicApproval) // lets waiting clients see the reason
	})
}

// RefuseApproved marks the job's approval as refused. If the approval was submitted with
// other signatures after it was leased, the refusal does not apply to the new envelope, and
// the approval waits for a new decision instead.
func (w *Writer) RefuseApproved(ctx context.Context, j coordinator.ApprovedJob, reason string) error {
	leasedEnvelope, err := j.Envelope.Encode()
	if err != nil {
		return err
	}
	id := j.Envelope.Digest()
	return w.tx(ctx, "refusing approval "+id.Short(), func(tx pgx.Tx) error {
		if err := approvalLease(j).end(ctx, tx); err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `
			UPDATE approval_progress SET state = 'refused', reason = $3, claimable_at = NULL, hash_state = NULL
			 WHERE approval = $1 AND envelope = $2`, id[:], leasedEnvelope, attest.CleanReason(reason))
		exec(b, `
			UPDATE approval_progress SET reason = $3, decision = NULL
			 WHERE approval = $1 AND envelope <> $2`, id[:], leasedEnvelope, awaitsDecision)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicApproval)
	})
}

// FinishApproved stores the signature s with its evidence and log entry, and marks the
// approval as signed. It requires no lease, and is idempotent. It returns a
// [bus.KindDenied] error if the file was withdrawn before the signature was stored.
func (w *Writer) FinishApproved(ctx context.Context, approval attest.Digest, s coordinator.SignedApproved) error {
	return w.tx(ctx, "storing the signature of approval "+approval.Short(), func(tx pgx.Tx) error {
		// Every withdrawal takes the policy lock exclusively, so none can come before the commit.
		if _, err := holdPolicy(ctx, tx); err != nil {
			return err
		}
		if err := lockApprovals(ctx, tx); err != nil {
			return err
		}
		if err := logApprovedSignature(ctx, tx, s); err != nil {
			return err
		}
		return assignSignature(ctx, tx, approval, s.Decision)
	})
}

// logApprovedSignature stores the signature s and appends its statement to the log, unless
// the decision already has a signature.
func logApprovedSignature(ctx context.Context, tx pgx.Tx, s coordinator.SignedApproved) error {
	var sha512 []byte
	var certificate string
	var stored bool
	var withdrawn *string
	switch err := tx.QueryRow(ctx, `
		SELECT a.sha512, d.certificate, EXISTS (SELECT FROM approved_signatures WHERE decision = d.digest), `+withdrawnBecause+`
		  FROM approved_decisions d
		  JOIN signing_approvals a ON a.digest = d.approval
		  LEFT JOIN withdrawn_approvals w ON w.approval = a.digest
		 WHERE d.digest = $1`, s.Decision[:]).Scan(&sha512, &certificate, &stored, &withdrawn); {
	case err != nil || stored:
		return err
	case withdrawn != nil:
		return bus.Errorf(bus.KindDenied, "%s", *withdrawn)
	}
	leaf, err := appendEntry(ctx, tx, s.Entry, attest.Digest{})
	if err != nil {
		return err
	}
	b := &pgx.Batch{}
	queueCertificate(b, certificate, s.Certificate)
	exec(b, `
		INSERT INTO approved_signatures (decision, sha512, certificate, signature, leaf, evidence) VALUES ($1::bytea, $2::bytea, $3, $4, $5, $6)`,
		s.Decision[:], sha512, certificate, s.Signature, leaf, s.Evidence)
	return send(ctx, tx, b)
}

// ShareApproved marks approval as signed with the existing signature of decision, which
// must be about the same bytes. It returns [coordinator.ErrNotFound] if there is no such
// signature.
func (w *Writer) ShareApproved(ctx context.Context, approval, decision attest.Digest) error {
	return w.tx(ctx, "giving an earlier signature to approval "+approval.Short(), func(tx pgx.Tx) error {
		if err := lockApprovals(ctx, tx); err != nil {
			return err
		}
		return assignSignature(ctx, tx, approval, decision)
	})
}

// assignSignature marks two approvals as signed under decision: approval, and the approval
// that decision is about. They may be the same, and one that is already signed stays
// unchanged. It returns [pgx.ErrNoRows] unless decision has a signature over the bytes of
// approval.
func assignSignature(ctx context.Context, tx pgx.Tx, approval, decision attest.Digest) error {
	var decided attest.Digest
	if err := tx.QueryRow(ctx, `
		SELECT d.approval FROM approved_signatures s
		  JOIN approved_decisions d ON d.digest = s.decision
		  JOIN signing_approvals a ON a.sha512 = s.sha512
		 WHERE s.decision = $1 AND a.digest = $2`, decision[:], approval[:]).Scan(digest{&decided}); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `
		UPDATE approval_progress SET state = 'signed', reason = 'signed', signed_under = $2::bytea, claimable_at = NULL, hash_state = NULL
		 WHERE approval = ANY ($1) AND state <> 'signed'`, column([]attest.Digest{approval, decided}), decision[:]); err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicApproval)
}
