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

// channel is the one notification channel; payloads are topics.
const channel = "reprosign"

// Pauses between attempts to listen again.
const (
	firstReconnect   = 50 * time.Millisecond
	longestReconnect = 2 * time.Second
)

// topics lists all topics, in no order.
var topics = []coordinator.Topic{
	coordinator.TopicTasks, coordinator.TopicEvaluate, coordinator.TopicDecide, coordinator.TopicOutbox,
	coordinator.TopicSign, coordinator.TopicRetry, coordinator.TopicEvents, coordinator.TopicPolicy, coordinator.TopicLog,
	coordinator.TopicUnsigned, coordinator.TopicReword, coordinator.TopicIndex, coordinator.TopicCatalogue, coordinator.TopicDelivery,
	coordinator.TopicApproval,
}

// Listen sends topics as they are notified, and every topic once after each
// (re)connection, since nothing is kept for a listener that was away. The
// channel is closed when ctx ends. A topic that waits in the channel's queue
// is not queued again: whoever takes it finds all the work there is.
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

// coalesce passes topics on in the order they were first heard, each at most once
// until it is taken.
func coalesce(heard <-chan coordinator.Topic, out chan<- coordinator.Topic) {
	var queue []coordinator.Topic
	queued := map[coordinator.Topic]bool{}
	for {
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

// checkWritableSQL fails on a read-only replica. It finds and locks nothing.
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

// listen listens on a connection of its own, outside the pool, until it breaks or
// ctx ends. A connection that is quiet may be dead, or be to a server that nobody
// notifies any more: it is asked something from time to time.
func listen(ctx context.Context, pool *pgxpool.Pool, p timeouts, pingSQL string, connected func(), heard func(payload string)) error {
	conn, err := pgx.ConnectConfig(ctx, pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() {
		// The context that ends us must not end this too soon.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.connect)
		defer cancel()
		_ = conn.Close(ctx) // nothing is lost with it
	}()
	if _, err := conn.Exec(ctx, `LISTEN `+channel); err != nil {
		return err
	}
	connected()
	for {
		quiet, cancel := context.WithTimeout(ctx, p.listenIdle)
		n, err := conn.WaitForNotification(quiet)
		cancel()
		switch {
		case err == nil:
			heard(n.Payload)
		case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded):
			return err
		default:
			pingCtx, cancel := context.WithTimeout(ctx, p.connect)
			_, err := conn.Exec(pingCtx, pingSQL)
			cancel()
			if err != nil {
				return err
			}
		}
	}
}

const (
	// changePollInterval is how late a change is noticed that nobody notified of.
	changePollInterval = time.Second
	// listenRetryInterval is the time between two attempts to listen.
	listenRetryInterval = time.Minute
)

// Changes tells, until ctx ends, that something may have changed that is public.
// It hears of most changes at once, by the notifications for the coordinators. A
// replica and some poolers pass none on, and not every change has one: so once a
// second it asks the database, too, whether any transaction ended.
func (r *Reader) Changes(ctx context.Context) <-chan struct{} {
	changes := make(chan struct{}, 1)
	signal := func() {
		select {
		case changes <- struct{}{}:
		default: // it waits to be told already
		}
	}
	go every(ctx, listenRetryInterval, func() { r.listen(ctx, signal) })
	go r.pollSnapshot(ctx, signal)
	return changes
}

// pollSnapshot asks whether any transaction ended since it last asked.
func (r *Reader) pollSnapshot(ctx context.Context, signal func()) {
	var last string
	every(ctx, changePollInterval, func() {
		var now string
		if r.pool.QueryRow(ctx, `SELECT pg_current_snapshot()::text`).Scan(&now) == nil && now != last {
			last = now
			signal()
		}
	})
}

// every does something again and again, with a pause between, until ctx ends.
func every(ctx context.Context, pause time.Duration, do func()) {
	for ctx.Err() == nil {
		do()
		_ = retry.Sleep(ctx, pause) // the loop ends with ctx
	}
}

// listen passes notifications on until its connection breaks. That needs no right
// to any table. As with those that read, a connection is not kept for long.
func (r *Reader) listen(ctx context.Context, signal func()) {
	for again := true; again; {
		life, cancel := context.WithTimeout(ctx, r.timeouts.lifetime)
		_ = listen(life, r.pool, r.timeouts, `SELECT`, signal, func(string) { signal() }) // compare finds what is missed
		again = ctx.Err() == nil && life.Err() != nil
		cancel()
	}
}
