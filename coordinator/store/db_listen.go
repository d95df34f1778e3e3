package store

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// channel is the name of the only LISTEN/NOTIFY channel. The payload of a notification is a
// [coordinator.Topic], which names the kind of work that is waiting.
const channel = "reprosign"

// Backoff between attempts to reconnect the listener.
const (
	firstReconnect   = 50 * time.Millisecond
	longestReconnect = 2 * time.Second
)

// topics lists the topics that [Writer.Listen] sends after each connection, in no order.
var topics = []coordinator.Topic{
	coordinator.TopicTasks, coordinator.TopicEvaluate, coordinator.TopicDecide, coordinator.TopicOutbox,
	coordinator.TopicSign, coordinator.TopicRetry, coordinator.TopicEvents, coordinator.TopicPolicy, coordinator.TopicLog,
	coordinator.TopicUnsigned, coordinator.TopicReword, coordinator.TopicIndex, coordinator.TopicCatalogue, coordinator.TopicDelivery,
	coordinator.TopicApproval,
}

// Listen returns a channel that receives the topic of each notification. After every
// connection or reconnection it receives all of [topics], because PostgreSQL does not keep
// notifications for a disconnected listener. A topic that is still waiting to be received
// is not queued twice, so the receiver must process all pending work of that topic. The
// channel is closed when ctx ends.
func (w *Writer) Listen(ctx context.Context) (<-chan coordinator.Topic, error) {
	out := make(chan coordinator.Topic)
	heard := make(chan coordinator.Topic)
	go func() {
		defer close(heard)
		w.listenAlways(ctx, heard)
	}()
	go func() {
		defer close(out)
		coalesce(heard, out)
	}()
	return out, nil
}

// coalesce forwards topics from heard to out in order of arrival, and drops a topic that is
// already waiting to be sent. It returns when heard is closed.
func coalesce(heard <-chan coordinator.Topic, out chan<- coordinator.Topic) {
	var queue []coordinator.Topic
	queued := map[coordinator.Topic]bool{}
	for {
		// While the queue is empty, to stays nil, which disables the send case.
		var to chan<- coordinator.Topic
		var next coordinator.Topic
		if len(queue) > 0 {
			to, next = out, queue[0]
		}
		select {
		case t, open := <-heard:
			if !open {
				return
			}
			if !queued[t] {
				queued[t] = true
				queue = append(queue, t)
			}
		case to <- next:
			queue = queue[1:]
			delete(queued, next)
		}
	}
}

// listenAlways sends topics to heard until ctx ends, and reconnects with backoff after a
// failure.
func (w *Writer) listenAlways(ctx context.Context, heard chan<- coordinator.Topic) {
	pauses := retry.Pauses{First: firstReconnect, Longest: longestReconnect}
	for {
		err := w.listenOnce(ctx, heard, pauses.Reset)
		if ctx.Err() != nil {
			return
		}
		w.log.WarnContext(ctx, "listening to the database interrupted", slog.Any("reason", err))
		if pauses.Wait(ctx) != nil {
			return
		}
	}
}

// checkWritableSQL is a query that fails on a read-only server. It matches no rows, and so
// locks none.
const checkWritableSQL = `SELECT FROM log_state WHERE false FOR UPDATE`

// listenOnce listens until the connection breaks.
func (w *Writer) listenOnce(ctx context.Context, heard chan<- coordinator.Topic, connected func()) error {
	return classify(listen(ctx, w.pool, w.timeouts, checkWritableSQL, func() {
		connected()
		for _, t := range topics {
			heard <- t
		}
	}, func(payload string) { heard <- coordinator.Topic(payload) }))
}

// listen runs LISTEN on a dedicated connection, outside the pool, until the connection
// breaks or ctx ends. It calls connected once it is listening, and heard for each
// notification.
//
// An idle connection may be dead, or lead to a server that no longer gets notifications. So
// listen runs pingSQL after limits.listenIdle without a notification, and returns if that
// fails.
func listen(ctx context.Context, pool *pgxpool.Pool, limits timeouts, pingSQL string, connected func(), heard func(payload string)) error {
	conn, err := pgx.ConnectConfig(ctx, pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() {
		// Close the connection cleanly even if ctx has ended.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limits.connect)
		defer cancel()
		_ = conn.Close(ctx) // a failure loses no data
	}()
	if _, err := conn.Exec(ctx, `LISTEN `+channel); err != nil {
		return err
	}
	connected()
	for {
		quiet, cancel := context.WithTimeout(ctx, limits.listenIdle)
		n, err := conn.WaitForNotification(quiet)
		cancel()
		switch {
		case err == nil:
			heard(n.Payload)
		case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded):
			return err
		default:
			pingCtx, cancel := context.WithTimeout(ctx, limits.connect)
			_, err := conn.Exec(pingCtx, pingSQL)
			cancel()
			if err != nil {
				return err
			}
		}
	}
}

const (
	// changePollInterval is the delay after which a change without a notification is
	// detected.
	changePollInterval = time.Second
	// listenRetryInterval is the pause after a Reader's listener has failed.
	listenRetryInterval = time.Minute
)

// Changes returns a channel that receives a value when public data may have changed, until
// ctx ends. Most changes are signaled at once, through the coordinators' notifications. But
// database replicas and some poolers do not deliver notifications, and not every change
// sends one. So Changes also polls once a second whether any writing transaction has ended.
func (r *Reader) Changes(ctx context.Context) <-chan struct{} {
	changes := make(chan struct{}, 1)
	signal := func() {
		select {
		case changes <- struct{}{}:
		default: // a signal is already pending
		}
	}
	go every(ctx, listenRetryInterval, func() { r.listen(ctx, signal) })
	go r.pollSnapshot(ctx, signal)
	return changes
}

// pollSnapshot calls signal after its first query, and whenever the database's snapshot has
// changed, which indicates that a writing transaction has ended. It returns when ctx ends.
func (r *Reader) pollSnapshot(ctx context.Context, signal func()) {
	var last string
	every(ctx, changePollInterval, func() {
		var snapshot string
		if r.pool.QueryRow(ctx, `SELECT pg_current_snapshot()::text`).Scan(&snapshot) == nil && snapshot != last {
			last = snapshot
			signal()
		}
	})
}

// every calls do repeatedly, with a pause after each call, until ctx ends.
func every(ctx context.Context, pause time.Duration, do func()) {
	for ctx.Err() == nil {
		do()
		_ = retry.Sleep(ctx, pause) // the loop ends with ctx
	}
}

// listen calls signal for each notification, until the connection breaks or ctx ends.
// LISTEN needs no privilege on any table. Like the pool's connections, the connection is
// replaced when its lifetime is over.
func (r *Reader) listen(ctx context.Context, signal func()) {
	for again := true; again; {
		life, cancel := context.WithTimeout(ctx, r.timeouts.lifetime)
		_ = listen(life, r.pool, r.timeouts, `SELECT`, signal, func(string) { signal() }) // pollSnapshot detects missed changes
		// Reconnect at once only if the lifetime has ended. After a failure, return, so
		// that the caller pauses first.
		again = ctx.Err() == nil && life.Err() != nil
		cancel()
	}
}
