package store

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// lookEvery is how late a change is noticed that nobody notified of.
	lookEvery = time.Second
	// listenAgain is the time between two attempts to listen.
	listenAgain = time.Minute
)

// Changes tells, until ctx ends, that something may have changed that is public.
// It hears of most changes at once, by the notifications for the coordinators. A
// replica and some poolers pass none on, and not every change has one: so once a
// second it asks the database, too, whether any transaction ended.
func (r *Reader) Changes(ctx context.Context) <-chan struct{} {
	changes := make(chan struct{}, 1)
	tell := func() {
		select {
		case changes <- struct{}{}:
		default: // it waits to be told already
		}
	}
	go every(ctx, listenAgain, func() { r.listen(ctx, tell) })
	go r.compare(ctx, tell)
	return changes
}

// compare asks whether any transaction ended since it last asked.
func (r *Reader) compare(ctx context.Context, tell func()) {
	var last string
	every(ctx, lookEvery, func() {
		var now string
		if r.pool.QueryRow(ctx, `SELECT pg_current_snapshot()::text`).Scan(&now) == nil && now != last {
			last = now
			tell()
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
func (r *Reader) listen(ctx context.Context, tell func()) {
	for again := true; again; {
		life, cancel := context.WithTimeout(ctx, r.timeouts.life)
		_ = listen(life, r.pool, r.timeouts, `SELECT`, tell, func(string) { tell() }) // compare finds what is missed
		again = ctx.Err() == nil && life.Err() != nil
		cancel()
	}
}
