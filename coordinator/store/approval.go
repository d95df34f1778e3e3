package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Status texts of a waiting approval.
const (
	awaitsDecision = "waiting for the signer's decision"
	awaitsLog      = "decided, waiting for the log"
)

// withdrawnBecause is an SQL expression for the status text of a withdrawn approval. The
// query must join withdrawn_approvals as w. The value is NULL if the approval is not
// withdrawn.
const withdrawnBecause = `'withdrawn by admin ' || w.author || ': ' || w.reason`

// lockApprovals takes an advisory lock that serializes the transactions that store, decide
// or sign an approval. They compete for tag names and signatures, and are rare enough to
// share one lock.
func lockApprovals(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended('approvals', 0))`)
	return err
}

// RequestApproved stores the verified approval a, whose envelope is e, and queues it for
// the signer. An approval is several people's permission to sign a file or Git tag that
// nobody rebuilt. state is the hash state of the approved bytes, from which the signer
// completes the signature's digest. An approval that was refused earlier is queued again.
//
// It returns a [bus.KindDenied] error if an admin has withdrawn the bytes, or if an
// approval of other content holds the tag's name.
func (w *Writer) RequestApproved(ctx context.Context, e *attest.Envelope, a attest.SigningApproval, state attest.State) error {
	encoded, err := e.Encode()
	if err != nil {
		return err
	}
	id := e.Digest()
	return w.tx(ctx, "storing approval "+id.Short(), func(tx pgx.Tx) error {
		if err := lockApprovals(ctx, tx); err != nil {
			return err
		}
		var now time.Time
		if err := tx.QueryRow(ctx, `SELECT clock_timestamp()`).Scan(&now); err != nil {
			return err
		}
		if err := checkSignable(ctx, tx, a, attest.At(now)); err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO signing_approvals (digest, kind, suite, name, source, tag_text, size, sha256, sha512, reason, approved_at, ends_at)
			VALUES ($1::bytea, $2, $3, $4, $5, $6, $7, $8::bytea, $9::bytea, $10, $11, $12) ON CONFLICT DO NOTHING`,
			id[:], string(a.Kind), a.Suite, a.Name, a.Source, a.Text, a.Size, a.SHA256[:], a.SHA512[:], a.Reason, a.At.Time(), a.Until.Time())
		// Restart the approval if it was refused.
		exec(b, `
			UPDATE approval_progress SET state = 'waiting', reason = $2, decision = NULL, attempts = 0, waits_since = now(), claimable_at = now()
			 WHERE approval = $1 AND state = 'refused'`, id[:], awaitsDecision)
		// If the approval is already waiting, replace its envelope: the new one may have
		// other signatures.
		exec(b, `
			INSERT INTO approval_progress AS p (approval, envelope, hash_state, reason) VALUES ($1::bytea, $2, $3, $4)
			ON CONFLICT (approval) DO UPDATE SET envelope = excluded.envelope, hash_state = excluded.hash_state WHERE p.state = 'waiting'`,
			id[:], encoded, []byte(state), awaitsDecision)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicApproval)
	})
}

// checkSignable returns a [bus.KindDenied] error if an admin has withdrawn the bytes of a,
// or if a is for a tag whose name is taken at the time at. The signer checks both too, but
// it cannot see entries that are not published yet.
func checkSignable(ctx context.Context, tx pgx.Tx, a attest.SigningApproval, at attest.Time) error {
	var author, reason string
	// The view covered_files lists the files that a withdrawal still applies to.
	switch err := tx.QueryRow(ctx, `SELECT author, reason FROM covered_files WHERE sha256 = $1 AND role = 'admin' ORDER BY stored_at LIMIT 1`,
		a.SHA256[:]).Scan(&author, &reason); {
	case err == nil:
		return bus.Errorf(bus.KindDenied, "%s was withdrawn by admin %s: %s", a.Subject(), author, reason)
	case !errors.Is(err, pgx.ErrNoRows):
		return err
	case a.Kind == attest.ApprovedTag:
		return checkTagFree(ctx, tx, a, at)
	}
	return nil
}

// checkTagFree returns a [bus.KindDenied] error if an approval of other content holds the
// name of a's tag in the same suite and source. An approval that is not withdrawn holds the
// name if it is signed, or if it is decided and ends after the time at.
func checkTagFree(ctx context.Context, tx pgx.Tx, a attest.SigningApproval, at attest.Time) error {
	rows, err := tx.Query(ctx, `
		SELECT a.digest, a.source, a.ends_at, p.state = 'signed'
		  FROM signing_approvals a JOIN approval_progress p ON p.approval = a.digest
		 WHERE a.kind = 'tag' AND a.suite = $1 AND a.name = $2 AND a.sha256 <> $3
		   AND (p.state = 'signed' OR a.ends_at > $4 AND EXISTS (SELECT FROM approved_decisions WHERE approval = a.digest))
		   AND NOT EXISTS (SELECT FROM withdrawn_approvals WHERE approval = a.digest)
		 ORDER BY p.state = 'signed' DESC, a.ends_at DESC`, a.Suite, a.Name, a.SHA256[:], at.Time())
	if err != nil {
		return err
	}
	var holder attest.Digest
	var source string
	var ends time.Time
	var signed bool
	_, err = pgx.ForEachRow(rows, []any{digest{&holder}, &source, &ends, &signed}, func() error {
		switch {
		case policy.NormalName(source) != policy.NormalName(a.Source):
			return nil
		case signed:
			return bus.Errorf(bus.KindDenied, "%s is signed with other content, by approval %s; choose another name, or withdraw that approval",
				a.Subject(), holder.Short())
		}
		return bus.Errorf(bus.KindDenied, "%s is decided with other content, by approval %s, which ends at %v; choose another name, or withdraw that approval",
			a.Subject(), holder.Short(), attest.At(ends))
	})
	return err
}

// ApprovedStatus returns the status of an approval. A withdrawn approval is reported as
// refused.
func (w *Writer) ApprovedStatus(ctx context.Context, approval attest.Digest) (*bus.ApprovedStatus, error) {
	s := &bus.ApprovedStatus{Approval: approval}
	err := w.txConfirmed(ctx, "reading approval "+approval.Short(), func(tx pgx.Tx) (bool, error) {
		// An approval can share the signature of an earlier approval of the same bytes.
		// signed_under is then that approval's decision, and s.Earlier its digest. The
		// boolean result makes txConfirmed wait for the standbys once the approval is no
		// longer waiting.
		err := tx.QueryRow(ctx, `
			SELECT CASE WHEN w.approval IS NULL THEN p.state ELSE 'refused' END, COALESCE(`+withdrawnBecause+`, p.reason),
			       i.index, NULLIF(d.approval, p.approval)
			  FROM approval_progress p
			  LEFT JOIN withdrawn_approvals w ON w.approval = p.approval
			  LEFT JOIN approved_decisions d ON d.digest = COALESCE(p.signed_under, p.decision)
			  LEFT JOIN log_entries i ON i.leaf = d.leaf
			 WHERE p.approval = $1`, approval[:]).Scan(&s.State, &s.Reason, &s.LogIndex, digest{&s.Earlier})
		return s.State != bus.ApprovedWaiting, err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// ApprovedEvidence returns the evidence bundle of a signed approval.
func (w *Writer) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error) {
	var bundle []byte
	err := w.pool.QueryRow(ctx, `SELECT evidence FROM public_face.approved_evidence WHERE approval = $1`, approval[:]).Scan(&bundle)
	return bundle, wrap("reading the evidence of approval "+approval.Short(), err)
}

// ApprovedDecision returns a decision about an approval, and its index in the log. It
// returns [coordinator.ErrNotFound] if the decision is not in the log.
func (w *Writer) ApprovedDecision(ctx context.Context, decision attest.Digest) (e *attest.Envelope, logIndex int64, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT b.envelope, i.index FROM approved_decisions d
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		  JOIN log_entries i ON i.leaf = d.leaf
		 WHERE d.digest = $1`, decision[:]).Scan(asEnvelope(&e), &logIndex)
	return e, logIndex, wrap("reading decision "+decision.Short(), err)
}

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
