package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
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
