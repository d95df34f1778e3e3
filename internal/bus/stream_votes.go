package bus

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// maxBatchBytes bounds the votes in hand, and once more those on their way: a
// batch of full votes would be half a gigabyte.
const maxBatchBytes = 8 << 20

// awaitVotesTimeout bounds [Conn.AwaitVotes], so that its caller can answer within requestTimeout.
const awaitVotesTimeout = 10 * time.Second

// Message is a vote as it came. The NATS server has checked that Rebuilder
// sent it; nobody has checked anything else.
type Message struct {
	Subject   string
	Rebuilder string // the last token of Subject
	Data      []byte // for DecodeVote
	Delivered int    // 1 the first time
}

// Votes hands votes to handle in batches until ctx ends, and acknowledges a
// batch when handle returns nil. Batches are greedy: the first vote is waited
// for, then come those that are there already, up to batch. So a lone vote is
// not delayed, and a flood fills the batches. All coordinators share the votes.
//
// An error of handle means that nothing can be stored now: the same batch is
// handed over again, in order, after a growing pause, until it is stored.
// Deferring each vote instead would have all of them go round in the server as
// long as the database is away. A bad vote is no error: handle must record it
// and go on.
//
// While this replica cannot work ([Conn.WatchAbility]), the votes are left to the others, or wait.
func (c *Conn) Votes(ctx context.Context, batch int, handle func(context.Context, []Message) error) error {
	return c.whileAble(ctx, func(ctx context.Context) error { return c.consumeVotes(ctx, batch, handle) })
}

func (c *Conn) consumeVotes(ctx context.Context, batch int, handle func(context.Context, []Message) error) error {
	return c.consume(ctx, StreamVotes, votesConsumer, func(ctx context.Context, consumer jetstream.Consumer) error {
		votes, err := pull(consumer, jetstream.PullMaxMessagesWithBytesLimit(2*batch, maxBatchBytes))
		if err != nil {
			return err
		}
		queue := make(chan jetstream.Msg, batch)
		room := semaphore.NewWeighted(maxBatchBytes)
		broken := make(chan error, 1)
		ctx, stop := context.WithCancel(ctx)
		tidy := newSweeper()
		var sweeping sync.WaitGroup
		sweeping.Go(func() { tidy.sweep(ctx, c, consumer) })
		defer sweeping.Wait()
		defer stop()
		go func() {
			defer close(queue)
			broken <- pump(ctx, votes, queue, room)
		}()
		for first := range queue {
			votes := collect(first, queue, batch)
			c.storeVotes(ctx, votes, handle)
			tidy.note(len(votes))
			for _, m := range votes {
				room.Release(weight(m))
			}
		}
		stop()
		votes.Stop()
		return <-broken
	})
}

// AwaitVotes returns when the coordinators have stored every vote that the bus had at the time
// of the call. After ten seconds it fails with [KindNotReady]. Only coordinators may call it.
func (c *Conn) AwaitVotes(ctx context.Context) error {
	ctx, done := c.guard(ctx, publishing, c.id.api())
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, awaitVotesTimeout, Errorf(KindNotReady, "the coordinator has not stored all earlier votes yet"))
	defer cancel()
	const doing = "waiting for the votes on the bus"
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return c.classify(ctx, err, doing)
	}
	last := stream.CachedInfo().State.LastSeq
	for pauses := (retry.Pauses{First: 10 * time.Millisecond, Longest: time.Second}); ; {
		consumer, err := c.lookup(ctx, StreamVotes, votesConsumer)
		if err != nil {
			return c.classify(ctx, err, doing)
		}
		// The floor does not move past votes that have aged out.
		if info := consumer.CachedInfo(); info.AckFloor.Stream >= last || info.NumPending == 0 && info.NumAckPending == 0 {
			return nil
		}
		if err := pauses.Wait(ctx); err != nil {
			return c.classify(ctx, err, doing)
		}
	}
}

// pump moves messages into the queue, where they can be taken without waiting,
// as long as there is room for their bytes.
func pump(ctx context.Context, from jetstream.MessagesContext, queue chan<- jetstream.Msg, room *semaphore.Weighted) error {
	for {
		m, err := from.Next(jetstream.NextContext(ctx))
		if err != nil {
			return err
		}
		if err := room.Acquire(ctx, weight(m)); err != nil {
			return err
		}
		select {
		case queue <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// weight is the room that a message takes; more than all of it can never be had.
func weight(m jetstream.Msg) int64 { return int64(min(len(m.Data()), maxBatchBytes)) }

// collect adds to the first message those that are there already.
func collect(first jetstream.Msg, queue <-chan jetstream.Msg, most int) []jetstream.Msg {
	all := []jetstream.Msg{first}
	for len(all) < most {
		select {
		case m, open := <-queue:
			if !open {
				return all
			}
			all = append(all, m)
		default:
			return all
		}
	}
	return all
}

// storeVotes has a batch handled, as often as it takes, and acknowledges it.
func (c *Conn) storeVotes(ctx context.Context, votes []jetstream.Msg, handle func(context.Context, []Message) error) {
	messages := make([]Message, len(votes))
	for i, m := range votes {
		messages[i] = Message{m.Subject(), lastToken(m.Subject()), m.Data(), int(c.countDelivery(m))}
	}
	pauses := newPauses()
	for {
		err := handle(ctx, messages)
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return // not acknowledged: they come again after voteAckWait
		}
		c.log.WarnContext(ctx, "storing votes failed, retrying", slog.Int("votes", len(votes)), slog.Any("error", err))
		if pauses.Wait(ctx) != nil {
			return
		}
		for _, m := range votes {
			c.logAckError(m, m.InProgress())
		}
	}
	for _, m := range votes {
		c.logAckError(m, m.Ack())
	}
}

const (
	// sweepEvery is how many stored votes are removed from the stream at one
	// time, and sweepPause the longest that fewer wait for it.
	sweepEvery = 1024
	sweepPause = 5 * time.Second
	// sweepTimeout bounds one removal.
	sweepTimeout = 10 * time.Second
)

// sweeper removes from the stream of votes what the coordinators have stored. A
// stream that forgets a message when it is acknowledged (a work queue) would do
// the same at twice the time and 40 % more processor time: with every write
// synced, it syncs every acknowledgement (nats-server 2.15.2).
type sweeper struct {
	stored atomic.Int64  // since the last removal
	enough chan struct{} // holds one sign that it is time
}

// newSweeper returns a sweeper that has work to do: what a coordinator stored
// before it crashed.
func newSweeper() *sweeper {
	b := &sweeper{enough: make(chan struct{}, 1)}
	b.note(sweepEvery)
	return b
}

// note tells that votes have been stored.
func (s *sweeper) note(votes int) {
	if s.stored.Add(int64(votes)) < sweepEvery {
		return
	}
	select {
	case s.enough <- struct{}{}:
	default:
	}
}

// sweep removes until ctx ends.
func (s *sweeper) sweep(ctx context.Context, c *Conn, consumer jetstream.Consumer) {
	ticker := time.NewTicker(sweepPause)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.enough:
		case <-ticker.C:
		}
		votes := s.stored.Swap(0)
		if votes == 0 {
			continue
		}
		if err := c.removeStored(ctx, consumer); err != nil && ctx.Err() == nil {
			c.log.WarnContext(ctx, "removing stored votes from the bus failed, retrying", slog.Any("error", err))
			s.stored.Add(votes)
		}
	}
}

// removeStored removes the votes before the first that some coordinator has not
// acknowledged yet.
func (c *Conn) removeStored(ctx context.Context, consumer jetstream.Consumer) error {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	info, err := consumer.Info(ctx)
	if err != nil {
		return c.classify(ctx, err, "reading which messages of stream %s are stored", StreamVotes)
	}
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return c.classify(ctx, err, "finding stream %s", StreamVotes)
	}
	err = stream.Purge(ctx, jetstream.WithPurgeSequence(info.AckFloor.Stream+1))
	return c.classify(ctx, err, "removing stored messages from stream %s", StreamVotes)
}
