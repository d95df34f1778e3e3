package store

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// querier is a pool or a transaction.
type querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

// Open stores the release r with its opening (the coordinator's signed statement that
// starts it) and log entry, and queues its tasks for publication to the rebuilders. A
// release is one attempt at a publisher's request.
//
// Open returns [coordinator.ErrSuperseded] if there is a newer policy than the opening's.
// Otherwise, opening the same release again changes nothing. It returns
// [coordinator.ErrTooLate] if the request was withdrawn after an earlier attempt, and
// [coordinator.ErrExists] if the request already has another opening with the same sequence
// number. If the request was withdrawn before its first attempt, the release is stored as
// withdrawn.
func (w *Writer) Open(ctx context.Context, r coordinator.NewRelease) error {
	encoded, err := r.Envelope.Encode()
	if err != nil {
		return err
	}
	o := r.Opening
	// The column attempt holds the sequence number, which counts all openings of a request.
	// The signed attempt number can be lower (see CountedAttempt), and goes into the column
	// counted.
	o.Attempt = cmp.Or(r.Number, o.Attempt)
	rebuilders, operators := make([]string, len(r.Invited)), make([]string, len(r.Invited))
	for i, v := range r.Invited {
		rebuilders[i], operators[i] = v.Rebuilder, v.Operator
	}
	return w.tx(ctx, "opening release "+r.ID.Short(), func(tx pgx.Tx) error {
		// Take the policy lock, so that AddPolicy cannot miss this release when it
		// schedules the open releases for expiry. Rebuilders would refuse a release that it
		// missed, which would then stay open until its deadline.
		if held, err := holdPolicy(ctx, tx); err != nil {
			return err
		} else if held.serial > o.PolicySerial {
			return coordinator.ErrSuperseded
		}
		// Serialize the openings of one version, so that each sees the earlier releases of
		// that version that it replaces. Only Open takes this lock, and it does so before
		// locking any row, so it cannot cause a deadlock.
		if _, err := tx.Exec(ctx, `
			SELECT pg_advisory_xact_lock(hashtextextended(concat_ws(' ', 'tries of', source, version, architecture), 0))
			  FROM requests WHERE digest = $1`, o.Request[:]); err != nil {
			return err
		}
		// Lock the request. attempts is the number of its openings so far, so the new
		// opening must have the sequence number attempts+1.
		var attempts int
		var withdrawn, stored bool
		var reason string
		if err := tx.QueryRow(ctx, `
			SELECT attempts, withdrawn, reason, EXISTS (SELECT FROM openings WHERE id = $2)
			  FROM request_progress WHERE request = $1 FOR UPDATE`, o.Request[:], r.ID[:]).Scan(&attempts, &withdrawn, &reason, &stored); err != nil {
			return err
		}
		switch {
		case stored:
			return nil
		case withdrawn && attempts > 0:
			return coordinator.ErrTooLate
		case o.Attempt <= attempts:
			return coordinator.ErrExists
		case o.Attempt != attempts+1:
			return fmt.Errorf("attempt %d after %d attempts", o.Attempt, attempts)
		}
		// The zero digest means that the entry is under no release's embargo.
		leaf, err := appendEntry(ctx, tx, r.Entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO openings (id, request, attempt, suite, policy, policy_serial, envelope, leaf, rebuilders, operators,
			                      operator_count, threshold, retries, opened_at, deadline, counted)
			VALUES ($1::bytea, $2::bytea, $3, $4, $5::bytea, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16)`,
			r.ID[:], o.Request[:], o.Attempt, r.Suite, o.Policy[:], o.PolicySerial, encoded, leaf, rebuilders, operators,
			r.Operators, r.Threshold, r.Retries, o.Opened.Time(), o.Deadline.Time(), r.Opening.Attempt)
		exec(b, `INSERT INTO releases (id, reason, due_at) VALUES ($1::bytea, $2, $3)`, r.ID[:], r.Reason, r.Due.Time())
		exec(b, `UPDATE request_progress SET attempts = $2, wanted = false, paused = false WHERE request = $1`, o.Request[:], o.Attempt)
		exec(b, `UPDATE request_files SET until = $2 WHERE request = $1`, o.Request[:], r.FilesUntil.Time())
		if withdrawn { // withdrawn while queued; see WithdrawRequest
			stopRequest(b, o.Request, reason)
		}
		// Also end the release if a restore has lost a withdrawal of its request.
		if err := stopIfWithdrawalLost(ctx, tx, b, o.Request); err != nil {
			return err
		}
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicTasks, coordinator.TopicOutbox)
	})
}

// CountedAttempt returns the attempt number to sign in the request's opening with the given
// sequence number. The two numbers can differ, because an attempt that ended with its
// policy can be excused, and then does not count toward the limit on attempts; the column
// excused names such an attempt. The previous opening, sequence-1, must exist.
func (w *Writer) CountedAttempt(ctx context.Context, request attest.Digest, sequence int) (counted int, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT COALESCE(o.counted, o.attempt) + CASE WHEN p.excused = o.attempt THEN 0 ELSE 1 END
		  FROM openings o JOIN request_progress p ON p.request = o.request
		 WHERE o.request = $1 AND o.attempt = $2`, request[:], sequence-1).Scan(&counted)
	return counted, wrap("counting the attempts at request "+request.Short(), err)
}

const selectRelease = `
	SELECT o.id, o.request, o.attempt, r.state, r.reason, o.envelope, q.envelope, o.opened_at, o.deadline, r.closed_at IS NOT NULL
	  FROM openings o JOIN releases r ON r.id = o.id JOIN requests q ON q.digest = o.request `

func scanRelease(row pgx.CollectableRow) (*coordinator.Release, error) {
	var r coordinator.Release
	err := row.Scan(digest{&r.ID}, digest{&r.Request}, &r.Attempt, &r.State, &r.Reason,
		asEnvelope(&r.Opening), asEnvelope(&r.Body), timestamp{&r.Opened}, timestamp{&r.Deadline}, &r.Closed)
	return &r, err
}

// newestOf returns the newest release of a request, or [pgx.ErrNoRows] if it has none.
func newestOf(ctx context.Context, q querier, request attest.Digest) (*coordinator.Release, error) {
	rows, err := q.Query(ctx, selectRelease+`WHERE o.request = $1 ORDER BY o.attempt DESC LIMIT 1`, request[:])
	if err != nil {
		return nil, err
	}
	return pgx.CollectExactlyOneRow(rows, scanRelease)
}

// Release returns a release by id.
func (w *Writer) Release(ctx context.Context, id attest.Digest) (*coordinator.Release, error) {
	what := "reading release " + id.Short()
	found, err := confirmedRows(ctx, w, what, scanRelease, selectRelease+`WHERE o.id = $1`, id[:])
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, wrap(what, pgx.ErrNoRows)
	}
	return found[0], nil
}

// UnpublishedTasks returns up to limit releases whose tasks are not published on the bus
// yet, oldest first. It includes only releases in the state building or held.
func (w *Writer) UnpublishedTasks(ctx context.Context, limit int) ([]*coordinator.Release, error) {
	return confirmedRows(ctx, w, "reading unpublished tasks", scanRelease, selectRelease+`
		WHERE r.announced_at IS NULL AND r.state IN ('building', 'held') ORDER BY o.opened_at, o.id LIMIT $1`, limit)
}

// TasksPublished records that the tasks of releases have been published.
func (w *Writer) TasksPublished(ctx context.Context, releases []attest.Digest) error {
	return w.txAsync(ctx, "marking tasks as published", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		// Lock the rows in the order of their IDs, to avoid deadlocks.
		exec(b, `SELECT FROM releases WHERE id = ANY($1) ORDER BY id FOR NO KEY UPDATE`, column(releases))
		exec(b, `UPDATE releases SET announced_at = now() WHERE id = ANY($1) AND announced_at IS NULL`, column(releases))
		return send(ctx, tx, b)
	})
}
