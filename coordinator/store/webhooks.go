package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// KeepWebhook registers or renews a webhook receiver for suites, or for all suites if that
// list is empty. Database triggers then queue notices for it, which are messages about
// events such as a signed release. KeepWebhook also deletes every receiver's notices that
// are older than [coordinator.WebhookPatience], and returns their number as lost.
func (w *Writer) KeepWebhook(ctx context.Context, receiver string, suites []string) (lost int, err error) {
	if suites == nil {
		suites = []string{}
	}
	err = w.tx(ctx, "registering a receiver of webhooks", func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `
			INSERT INTO webhooks (id, suites) VALUES ($1, $2)
			ON CONFLICT (id) DO UPDATE SET suites = excluded.suites, wanted_at = now()`, receiver, suites); err != nil {
			return err
		}
		old, err := tx.Exec(ctx, `DELETE FROM webhook_notices WHERE at < now() - $1::interval`, coordinator.WebhookPatience)
		lost = int(old.RowsAffected())
		return err
	})
	return lost, err
}

// ClaimNotices leases receiver for the duration lease if it has due notices. It returns up
// to limit of them, and the receiver's number of consecutive failures. After a failure, it
// returns at most one notice. If the receiver has notices, but they are not due or it is
// already leased, wait is the time until the next call can succeed.
func (w *Writer) ClaimNotices(ctx context.Context, receiver string, limit int, lease time.Duration) (notices []coordinator.Notice, failures int, wait time.Duration, err error) {
	// The closure's boolean result says whether it has found notices, so that txConfirmed
	// waits for the standbys. The view ready_notices hides a notice while a notice about an
	// earlier state of the same release or approval is undelivered.
	err = w.txConfirmed(ctx, "leasing a receiver of webhooks", func(tx pgx.Tx) (bool, error) {
		notices, wait = nil, 0
		err := tx.QueryRow(ctx, `
			SELECT GREATEST(w.claimable_at, n.due_at) - now()
			  FROM webhooks w
			 CROSS JOIN LATERAL (SELECT due_at FROM ready_notices WHERE webhook = w.id ORDER BY due_at LIMIT 1) n
			 WHERE w.id = $1`, receiver).Scan(&wait)
		if errors.Is(err, pgx.ErrNoRows) {
			return false, nil
		}
		if err != nil || wait > 0 {
			return false, err
		}
		err = tx.QueryRow(ctx, `
			UPDATE webhooks SET claimable_at = clock_timestamp() + $2
			 WHERE id = $1 AND claimable_at <= now() RETURNING failures`, receiver, lease).Scan(&failures)
		if errors.Is(err, pgx.ErrNoRows) {
			wait = lease // another replica was first
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if failures > 0 {
			limit = 1
		}
		notices, err = w.dueNotices(ctx, tx, receiver, limit)
		return len(notices) > 0, err
	})
	if err != nil {
		return nil, 0, 0, err
	}
	return notices, failures, wait, nil
}

// dueNotices returns up to limit due notices for receiver, with the public details of their
// releases or approvals.
func (w *Writer) dueNotices(ctx context.Context, tx pgx.Tx, receiver string, limit int) ([]coordinator.Notice, error) {
	// A notice is about either a release or an approval, so only one branch of the union
	// has a row. The reason describes the current state, and is left out if that is no
	// longer the notice's state.
	rows, err := tx.Query(ctx, `
		SELECT n.sequence, n.attempts, n.state, n.at, CASE WHEN about.state = n.state THEN about.reason ELSE '' END, about.suite, about.policy,
		       n.release, about.source, about.version, about.architecture, n.approval, about.kind, about.name, about.sha256,
		       COALESCE(d.rebuilder, ''), COALESCE(d.operator, ''),
		       COALESCE((SELECT diagnosis FROM public_face.diagnoses WHERE release = n.release), '{}')
		  FROM ready_notices n
		  LEFT JOIN late_dissent d ON d.release = n.release AND d.rebuilder = n.dissenter
		 CROSS JOIN LATERAL (
		       SELECT state, reason, suite, policy, source, version, architecture, '' AS kind, '' AS name, NULL::bytea AS sha256
		         FROM public_face.releases WHERE id = n.release
		        UNION ALL
		       SELECT state, state_reason, suite, policy, source, '', '', kind, name, sha256
		         FROM public_face.approved WHERE approval = n.approval) about
		 WHERE n.webhook = $1 AND n.due_at <= now()
		 ORDER BY n.due_at, n.sequence LIMIT $2`, receiver, limit)
	var policies []attest.Digest
	notices, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Notice, error) {
		var n coordinator.Notice
		var a coordinator.ApprovedNotice
		var d coordinator.DissentNotice
		var policy attest.Digest
		err := row.Scan(&n.Sequence, &n.Attempts, &n.State, timestamp{&n.At}, &n.Reason, &n.Suite, digest{&policy},
			digest{&n.Release}, &n.Source, &n.Version, &n.Architecture, digest{&a.Approval}, &a.Kind, &a.Name, digest{&a.SHA256},
			&d.Rebuilder, &d.Operator, &n.Diagnosis)
		if n.Release.IsZero() {
			n.Approved = &a
		}
		if d.Rebuilder != "" {
			n.Dissent = &d
		}
		policies = append(policies, policy)
		return n, err
	})
	for i := 0; i < len(notices) && err == nil; i++ {
		notices[i].Insecure, err = w.isInsecure(ctx, tx, policies[i])
	}
	return notices, err
}

// Delivered records the outcome d of a delivery, and ends the receiver's lease after
// d.Pause. It deletes the notices that the receiver has accepted (d.Taken), and schedules a
// retry of those that failed (d.Aside).
func (w *Writer) Delivered(ctx context.Context, receiver string, d coordinator.Delivery) error {
	var aside []int64
	var pauses []time.Duration
	for sequence, pause := range d.Aside {
		aside, pauses = append(aside, sequence), append(pauses, pause)
	}
	return w.txAsync(ctx, "ending the lease of a receiver of webhooks", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `UPDATE webhooks SET claimable_at = clock_timestamp() + $2, failures = $3 WHERE id = $1`, receiver, d.Pause, d.Failures)
		exec(b, `DELETE FROM webhook_notices WHERE sequence = ANY ($1)`, d.Taken)
		exec(b, `
			UPDATE webhook_notices n SET attempts = n.attempts + 1, due_at = clock_timestamp() + u.pause
			  FROM unnest($1::bigint[], $2::interval[]) AS u (sequence, pause)
			 WHERE n.sequence = u.sequence`, aside, pauses)
		return send(ctx, tx, b)
	})
}
