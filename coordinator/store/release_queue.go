package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
)

const (
	// queuedNextAt is the value of request_progress.next_at for a queued request. It is far
	// in the future, so that the request is not opened until it leaves the queue.
	queuedNextAt = `'9999-01-01 00:00Z'`
	// notQueued is the SQL condition that the row p of request_progress is not queued. It
	// matches the predicate of a partial index.
	notQueued = `(p.next_at IS NULL OR p.next_at < ` + queuedNextAt + `)`
)

// Enqueue stores the request s, and queues it if it may have to wait for the rebuilders'
// capacity or for quota, the publisher's limit of unfinished requests. Each attempt at a
// request is a release. Enqueue returns the request's newest release if there is one, and
// reports whether the request is queued. If there is no release and the request is not
// queued, the caller must open it, that is, start its first release.
//
// The queue has one first-in, first-out lane for each suite, architecture and publisher. A
// request waits in its lane, without a release or deadline, for [Writer.Dequeue] to take
// it. An urgent request skips the queue, and a stored request that is submitted again as
// urgent leaves it.
//
// Enqueue returns a [bus.KindDenied] error if the request would exceed the publisher's
// limit of queued or urgent requests, [coordinator.MissingFiles] if files of the request
// are not uploaded, and a [bus.KindConflict] error if the version is already open or
// decided with another Git commit.
func (w *Writer) Enqueue(ctx context.Context, s coordinator.Submission, quota int, urgent bool) (newest *coordinator.Release, queued bool, err error) {
	err = w.txAsync(ctx, "storing release request", func(tx pgx.Tx) error {
		stored, err := storeRequest(ctx, tx, s, quota)
		if err != nil {
			return err
		}
		newest = stored.newest
		// Only a request that this call has created or revived (started) may join the
		// queue. One that is already under way keeps its place, unless it is now urgent.
		if urgent {
			err = markUrgent(ctx, tx, s)
		} else if stored.started {
			err = joinQueue(ctx, tx, s, quota, stored.withinQuota)
		}
		if err != nil {
			return err
		}
		queued, err = isQueued(ctx, tx, s.Digest)
		if err != nil || !queued {
			return err
		}
		// This transaction commits asynchronously. For a request that is opened next, the
		// opening's commit makes it durable. A queued request has no such commit, so make
		// this one synchronous before the publisher gets the reply.
		_, err = tx.Exec(ctx, awaitStandby)
		return err
	})
	return newest, queued, err
}

// joinQueue appends the request s to its lane, unless nothing could make it wait. It
// returns a [bus.KindDenied] error if the publisher's queue is full. The caller holds the
// publisher's lock, so the limit is exact.
func joinQueue(ctx context.Context, tx pgx.Tx, s coordinator.Submission, quota int, withinQuota bool) error {
	r := s.Request
	var length int
	var slotsKnown bool
	if err := tx.QueryRow(ctx, `
		SELECT (SELECT count(*) FROM queue WHERE publisher = $1), EXISTS (SELECT FROM agents WHERE slots IS NOT NULL)`,
		r.Publisher).Scan(&length, &slotsKnown); err != nil {
		return err
	}
	if length >= quota*backlog.PerQuota {
		return bus.Errorf(bus.KindDenied, "the queue is full: publisher %s has %d requests in it, and a quota of %d allows %d; "+
			"submit again when some are opened, withdraw some, or use --urgent for a fix that cannot wait", r.Publisher, length, quota, quota*backlog.PerQuota)
	}
	// Skip the queue if nothing could make the request wait: the publisher is below its
	// quota and has no queued requests, and no rebuilder reports its capacity.
	if withinQuota && length == 0 && !slotsKnown {
		return nil
	}
	b := &pgx.Batch{}
	exec(b, `UPDATE request_progress SET next_at = `+queuedNextAt+` WHERE request = $1`, s.Digest[:])
	exec(b, `INSERT INTO queue_lanes (suite, architecture, publisher) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`, r.Suite, r.Architecture, r.Publisher)
	exec(b, `INSERT INTO queue (request, suite, architecture, publisher) VALUES ($1::bytea, $2, $3, $4)`, s.Digest[:], r.Suite, r.Architecture, r.Publisher)
	return send(ctx, tx, b)
}

// markUrgent marks an unfinished request as urgent and removes it from the queue. Marking a
// request again has no effect, and does not count against the publisher's limit of urgent
// requests. markUrgent returns an error if that limit is exceeded.
//
// It does not mark a request that is paused because the database was restored from a
// backup. If such a request waits for an attempt to be opened, markUrgent returns a
// [bus.KindConflict] error, and otherwise nil.
func markUrgent(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	// In request_progress, wanted means that the request's next attempt has yet to be
	// opened, and open means that the request is unfinished.
	var paused bool
	if err := tx.QueryRow(ctx, `SELECT wanted AND paused FROM request_progress WHERE request = $1`, s.Digest[:]).Scan(&paused); err != nil {
		return err
	}
	if paused {
		return bus.Errorf(bus.KindConflict, "the request was not made urgent: %s; run this command again after that", backlog.PausedReason)
	}
	marked, err := tx.Exec(ctx, `
		UPDATE request_progress SET urgent_at = now(), next_at = NULL WHERE request = $1 AND open AND NOT paused AND urgent_at IS NULL`, s.Digest[:])
	if err != nil || marked.RowsAffected() == 0 {
		return err
	}
	// The count includes this request. If it is too high, the error rolls the update back.
	var recent int
	var oldest time.Time
	if err := tx.QueryRow(ctx, `
		SELECT count(*), min(urgent_at) FROM request_progress WHERE publisher = $1 AND urgent_at > now() - $2::interval`,
		s.Request.Publisher, backlog.UrgentPeriod).Scan(&recent, &oldest); err != nil {
		return err
	}
	if recent > backlog.MaxUrgent {
		return bus.Errorf(bus.KindDenied, "too many urgent requests: publisher %s has made %d in 24 hours, and may make the next at %v; submit it without --urgent",
			s.Request.Publisher, backlog.MaxUrgent, attest.At(oldest.Add(backlog.UrgentPeriod)))
	}
	_, err = tx.Exec(ctx, `DELETE FROM queue WHERE request = $1`, s.Digest[:])
	return err
}

func isQueued(ctx context.Context, tx pgx.Tx, request attest.Digest) (queued bool, err error) {
	err = tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM queue WHERE request = $1)`, request[:]).Scan(&queued)
	return queued, err
}

// IsQueued reports whether a request is in the queue. If it is, the request is durable: no
// crash or failover can lose it.
func (w *Writer) IsQueued(ctx context.Context, request attest.Digest) (queued bool, err error) {
	err = w.tx(ctx, "looking for request "+request.Short()+" in the queue", func(tx pgx.Tx) error {
		queued, err = isQueued(ctx, tx, request)
		return err
	})
	return queued, err
}

// Dequeue removes at most one request from the queue, and returns it. It passes the queue's
// state to choose, which picks the head of a lane. Dequeue returns nil if choose picks
// none, or if the picked request can no longer be opened.
//
// The caller must open the returned request. In case the caller crashes, the request
// becomes due for [Writer.Unopened] once retryAfter has passed.
func (w *Writer) Dequeue(ctx context.Context, retryAfter time.Duration, choose func(backlog.State) (backlog.Head, bool)) (taken *coordinator.Submission, err error) {
	err = w.txAsync(ctx, "taking a request out of the queue", func(tx pgx.Tx) error {
		taken = nil
		// Coordinators dequeue one at a time, so that the state that each reads includes
		// the requests that the others have taken.
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended('the queue', 0))`); err != nil {
			return err
		}
		state, err := readBacklog(ctx, tx)
		if err != nil {
			return err
		}
		head, chosen := choose(state)
		if !chosen {
			return nil
		}
		// Remove the request from the queue, unless it was withdrawn or paused since the
		// state was read. It may also have left the queue as urgent.
		b := &pgx.Batch{}
		exec(b, `
			WITH due AS (UPDATE request_progress SET next_at = now() + $2::interval WHERE request = $1 AND wanted AND NOT paused RETURNING request)
			DELETE FROM queue WHERE request = (SELECT request FROM due)`, head.Request[:], retryAfter)
		// Updating served_at moves the lane, and its suite, to the back of the rotation.
		exec(b, `UPDATE queue_lanes SET served_at = clock_timestamp() WHERE (suite, architecture, publisher) = ($1, $2, $3)`,
			head.Suite, head.Architecture, head.Publisher)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		rows, err := tx.Query(ctx, selectSubmission+`WHERE p.request = $1 AND p.wanted AND NOT p.paused AND p.attempts = 0`, head.Request[:])
		found, _, err := collectSubmissions(rows, err)
		if len(found) > 0 {
			taken = &found[0]
		}
		return err
	})
	return taken, err
}

// Backlog returns the state from which [Writer.Dequeue] chooses: the heads of the lanes,
// the publishers' loads and the rebuilders' capacity.
func (w *Writer) Backlog(ctx context.Context) (state backlog.State, err error) {
	err = w.txAsync(ctx, "reading what the queue waits for", func(tx pgx.Tx) error {
		state, err = readBacklog(ctx, tx)
		return err
	})
	return state, err
}

// readBacklog reads the queue's state. If no lane has a head, it does not read the loads
// and rebuilders.
func readBacklog(ctx context.Context, tx pgx.Tx) (s backlog.State, err error) {
	// The head of a lane is its oldest request that is not paused. The order implements
	// taking turns: first the suite and architecture that were served longest ago, and
	// within them the publisher that was served longest ago.
	rows, err := tx.Query(ctx, `
		SELECT l.suite, l.architecture, l.publisher, head.request
		  FROM (SELECT *, max(served_at) OVER (PARTITION BY suite, architecture) AS suite_served_at FROM queue_lanes) l
		 CROSS JOIN LATERAL (
		       SELECT u.request, u.number FROM queue u
		        WHERE (u.publisher, u.suite, u.architecture) = (l.publisher, l.suite, l.architecture)
		          AND NOT (SELECT paused FROM request_progress p WHERE p.request = u.request)
		        ORDER BY u.number LIMIT 1) head
		 ORDER BY l.suite_served_at, l.served_at, head.number`)
	s.Heads, err = collect(rows, err, func(row pgx.CollectableRow) (h backlog.Head, err error) {
		err = row.Scan(&h.Suite, &h.Architecture, &h.Publisher, digest{&h.Request})
		return h, err
	})
	if err != nil || len(s.Heads) == 0 {
		return s, err
	}
	// One statement reads the loads and the rebuilders at the same moment. Otherwise
	// neither would count a release that ends in between, and a queued request would get
	// the capacity that the release's next attempt needs.
	err = tx.QueryRow(ctx, `SELECT (SELECT json_agg(l) FROM (`+selectLoads+`) l), (SELECT json_agg(r) FROM (`+selectRebuilders+`) r)`,
		bus.ScheduledAgent, coordinator.MissingAfter).Scan(&s.Loads, &s.Rebuilders)
	return s, err
}

// selectLoads is a query for the number of requests in each lane that the queue counts
// against the publisher's quota. Its columns are named after the fields of [backlog.Load].
//
// The first branch finds the requests that are neither queued nor paused, and wait for an
// attempt to be opened; they are starting unless they wait for a delayed retry. The second
// finds the releases that are building, and for which fewer operators than the threshold
// have reported.
const selectLoads = `
	WITH started (request, starting) AS (
	     SELECT request, attempts = 0 OR next_at IS NULL OR next_at <= now()
	       FROM request_progress p WHERE wanted AND NOT paused AND ` + notQueued + `
	     UNION ALL
	     SELECT o.request, false FROM releases r JOIN openings o ON o.id = r.id
	      WHERE r.due_at IS NOT NULL AND r.state = 'building'
	        AND (SELECT count(DISTINCT operator) FROM statements s WHERE s.release = r.id) < o.threshold)
	SELECT q.suite AS "Suite", q.architecture AS "Architecture", q.publisher AS "Publisher",
	       count(*) AS "Started", count(*) FILTER (WHERE starting) AS "Starting"
	  FROM started s JOIN requests q ON q.digest = s.request GROUP BY 1, 2, 3`

// selectRebuilders is a query for each rebuilder's slots (how many builds it runs at once)
// and unanswered releases. Its columns are named after the fields of [backlog.Rebuilder].
// An agent is one process of a rebuilder. $1 is the agent name that scheduled rebuilders
// use, and $2 is the time without a heartbeat after which an agent is missing.
//
// A rebuilder does not answer a task that it has refused, and that task must not take up
// its capacity until the deadline. So a release that was opened before the rebuilder last
// caught up with its tasks (see [Writer.NoteWork]) counts only while an agent is building
// it.
const selectRebuilders = `
	WITH fleet AS (
	     SELECT rebuilder, max(caught_up_at) AS caught_up_at,
	            COALESCE(sum(slots) FILTER (WHERE agent <> $1 AND NOT stopped AND seen_at > now() - $2::interval), 0) AS slots,
	            COALESCE(max(slots), 0) AS last_slots, bool_or(agent = $1 OR slots IS NULL) AS scheduled
	       FROM agents GROUP BY rebuilder)
	SELECT f.rebuilder AS "Name", f.slots AS "Slots", f.last_slots AS "LastSlots", f.scheduled AS "Scheduled", count(u.release) AS "Owes"
	  FROM fleet f
	  LEFT JOIN unanswered u ON u.rebuilder = f.rebuilder AND (f.caught_up_at IS NULL OR u.opened_at >= f.caught_up_at OR ` + isBeingBuilt + `)
	 GROUP BY 1, 2, 3, 4`

// isBeingBuilt is the SQL condition that an agent of the rebuilder is building the release
// in the row u of the view unanswered.
const isBeingBuilt = `EXISTS (SELECT FROM agents a WHERE a.rebuilder = u.rebuilder AND NOT a.stopped AND u.release::bytea = ANY(a.releases))`

// UrgentFor returns up to [bus.MaxWorking] urgent releases that rebuilder is invited to and
// is not building, and that its operator has not answered. They are in the order in which
// they became urgent.
func (w *Writer) UrgentFor(ctx context.Context, rebuilder string) ([]attest.Digest, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT u.release FROM request_progress p JOIN unanswered u ON u.request = p.request
		 WHERE p.urgent_at IS NOT NULL AND p.open AND u.rebuilder = $1 AND NOT `+isBeingBuilt+` ORDER BY p.urgent_at LIMIT $2`, rebuilder, bus.MaxWorking)
	urgent, err := collect(rows, err, scanDigest)
	return urgent, wrap("looking for urgent releases", err)
}

// Request returns a stored request.
func (w *Writer) Request(ctx context.Context, request attest.Digest) (coordinator.Submission, error) {
	rows, err := w.pool.Query(ctx, selectSubmission+`WHERE p.request = $1`, request[:])
	found, _, err := collectSubmissions(rows, err)
	if err == nil && len(found) == 0 {
		err = pgx.ErrNoRows
	}
	if err != nil {
		return coordinator.Submission{}, wrap("reading request "+request.Short(), err)
	}
	return found[0], nil
}

// WithdrawRequest withdraws a request and its undecided release, without a log entry. If a
// request that has no release yet is opened afterwards, that release is withdrawn from the
// start. WithdrawRequest does nothing if the request is already withdrawn. Otherwise it
// returns [coordinator.ErrTooLate] if the request's release is decided, or if its last
// attempt has failed.
func (w *Writer) WithdrawRequest(ctx context.Context, request attest.Digest, reason string) error {
	return w.tx(ctx, "withdrawing request "+request.Short(), func(tx pgx.Tx) error {
		// Lock the releases before their request. Evaluations lock in the same order.
		if _, err := tx.Exec(ctx, `
			SELECT FROM releases WHERE id IN (SELECT id FROM openings WHERE request = $1) ORDER BY id FOR NO KEY UPDATE`, request[:]); err != nil {
			return err
		}
		var withdrawn bool
		err := tx.QueryRow(ctx, `
			SELECT withdrawn FROM request_progress WHERE request = $1 AND (open OR withdrawn OR attempts = 0) FOR UPDATE`, request[:]).Scan(&withdrawn)
		if errors.Is(err, pgx.ErrNoRows) {
			return coordinator.ErrTooLate
		}
		if err != nil || withdrawn {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `UPDATE request_progress SET withdrawn = true, wanted = false, open = false, reason = $2 WHERE request = $1`, request[:], attest.CleanReason(reason))
		stopRequest(b, request, reason)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicEvents)
	})
}
