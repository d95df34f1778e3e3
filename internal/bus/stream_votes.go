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

// maxBatchBytes limits the total size of the votes that a coordinator has queued or is
// storing. The same limit applies separately to the votes that it has requested from the
// server. Without it, a batch of the largest votes could take a gigabyte.
const maxBatchBytes = 8 << 20

// awaitVotesTimeout bounds [Conn.AwaitVotes], so that its caller can answer within requestTimeout.
const awaitVotesTimeout = 10 * time.Second

// Message is a vote as the bus delivered it. The NATS server has checked that Rebuilder sent it. Nothing else
// has been checked.
type Message struct {
	Subject   string
	Rebuilder string // the last token of Subject
	Data      []byte // for DecodeVote
	Delivered int    // the number of deliveries, including this one
}

// Votes passes votes to handle in batches of at most batchSize until ctx ends, and
// acknowledges a batch when handle returns nil. It waits for the first vote of a batch, and
// then adds only the votes that have already arrived. So a single vote is not delayed, and
// batches grow under load. The coordinators share the votes, and a vote may be delivered
// more than once.
//
// An error from handle means that nothing can be stored at the moment. Votes then passes
// the same batch again, in the same order and after a growing pause, until it is stored. If
// it returned each vote to the server instead, the server would keep redelivering all votes
// while the database is unavailable. An invalid vote is not an error: handle must record it
// and continue.
//
// While this coordinator fails its health check (see [Conn.WatchAbility]), the votes go
// to the other coordinators or wait on the bus.
func (c *Conn) Votes(ctx context.Context, batchSize int, handle func(context.Context, []Message) error) error {
	return c.whileAble(ctx, func(ctx context.Context) error { return c.consumeVotes(ctx, batchSize, handle) })
}

// consumeVotes implements [Conn.Votes] while this coordinator is able to work. It runs
// three goroutines:
//
//   - [fillQueue] moves votes from the server into queue.
//   - The calling goroutine takes batches from queue, stores them, and acknowledges
//     them.
//   - A [sweeper] removes the acknowledged votes from the stream.
//
// The semaphore "capacity" counts the bytes of a vote from fillQueue until its batch is
// done.
func (c *Conn) consumeVotes(ctx context.Context, batchSize int, handle func(context.Context, []Message) error) error {
	return c.consume(ctx, StreamVotes, votesConsumer, func(ctx context.Context, consumer jetstream.Consumer) error {
		votes, err := pull(consumer, jetstream.PullMaxMessagesWithBytesLimit(2*batchSize, maxBatchBytes))
		if err != nil {
			return err
		}
		queue := make(chan jetstream.Msg, batchSize)
		capacity := semaphore.NewWeighted(maxBatchBytes)
		fillErr := make(chan error, 1)
		ctx, stop := context.WithCancel(ctx)
		sweep := newSweeper()
		var sweeping sync.WaitGroup
		sweeping.Go(func() { sweep.run(ctx, c, consumer) })
		defer sweeping.Wait()
		defer stop()
		go func() {
			defer close(queue)
			fillErr <- fillQueue(ctx, votes, queue, capacity)
		}()
		for first := range queue {
			messages := collectBatch(first, queue, batchSize)
			c.storeVotes(ctx, messages, handle)
			sweep.addStored(len(messages))
			for _, m := range messages {
				capacity.Release(queuedSize(m))
			}
		}
		// queue is closed, so fillQueue has ended. [Conn.consume] retries after its error,
		// unless the outer ctx has ended.
		stop()
		votes.Stop()
		return <-fillErr
	})
}

// AwaitVotes returns when the coordinators have stored every vote that the bus had at the time
// of the call. After ten seconds it fails with [KindNotReady]. Only coordinators may call it.
func (c *Conn) AwaitVotes(ctx context.Context) error {
	ctx, done := c.cancelOnDenial(ctx, publishing, c.id.jetStreamPrefix())
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, awaitVotesTimeout, Errorf(KindNotReady, "the coordinator has not stored all earlier votes yet"))
	defer cancel()
	const doing = "waiting for the votes on the bus"
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return c.classify(ctx, err, doing)
	}
	last := stream.CachedInfo().State.LastSeq
	pauses := retry.Pauses{First: 10 * time.Millisecond, Longest: time.Second}
	for {
		consumer, err := c.lookupConsumer(ctx, StreamVotes, votesConsumer)
		if err != nil {
			return c.classify(ctx, err, doing)
		}
		info := consumer.CachedInfo()
		if info.AckFloor.Stream >= last {
			return nil
		}
		// AckFloor, the sequence number up to which all votes are acknowledged, does not
		// move past votes that have expired. So it is also enough that no vote is left to
		// store.
		if info.NumPending == 0 && info.NumAckPending == 0 {
			return nil
		}
		if err := pauses.Wait(ctx); err != nil {
			return c.classify(ctx, err, doing)
		}
	}
}

// fillQueue moves messages from the server into the queue, from which [collectBatch] takes them without
// waiting. It pauses while the messages in use have reached maxBatchBytes.
func fillQueue(ctx context.Context, from jetstream.MessagesContext, queue chan<- jetstream.Msg, capacity *semaphore.Weighted) error {
	for {
		m, err := from.Next(jetstream.NextContext(ctx))
		if err != nil {
			return err
		}
		if err := capacity.Acquire(ctx, queuedSize(m)); err != nil {
			return err
		}
		select {
		case queue <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// queuedSize returns how many bytes of the queue's capacity a message uses. The result is
// capped at the whole capacity, because [fillQueue] would otherwise wait forever.
func queuedSize(m jetstream.Msg) int64 { return int64(min(len(m.Data()), maxBatchBytes)) }

// collectBatch returns the first message and the messages that are already in the queue, up to limit in all.
func collectBatch(first jetstream.Msg, queue <-chan jetstream.Msg, limit int) []jetstream.Msg {
	all := []jetstream.Msg{first}
	for len(all) < limit {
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

// storeVotes calls handle until it has stored a batch, and then acknowledges the votes.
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
			// The votes are not acknowledged, so the server delivers them again after voteAckWait.
			return
		}
		c.log.WarnContext(ctx, "storing votes failed, retrying", slog.Int("votes", len(votes)), slog.Any("error", err))
		if err := pauses.Wait(ctx); err != nil {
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
	// The sweeper runs as soon as sweepEvery votes have been stored. Fewer votes wait for at most sweepPause.
	sweepEvery = 1024
	sweepPause = 5 * time.Second
	// sweepTimeout bounds one removal.
	sweepTimeout = 10 * time.Second
)

// sweeper removes the votes that the coordinators have stored from the stream. A work-queue stream would
// remove each message when it is acknowledged. But a server that syncs every write then also syncs every
// acknowledgement, which takes twice as long and 40 % more processor time (nats-server 2.15.2).
type sweeper struct {
	stored atomic.Int64  // the number of votes stored since the last removal
	wake   chan struct{} // signals that sweepEvery is reached
}

// newSweeper returns a sweeper that runs once at the start, because a coordinator may have crashed before it
// removed the votes that it had stored.
func newSweeper() *sweeper {
	s := &sweeper{wake: make(chan struct{}, 1)}
	s.addStored(sweepEvery)
	return s
}

// addStored counts stored votes, and wakes the sweeper when there are enough.
func (s *sweeper) addStored(votes int) {
	total := s.stored.Add(int64(votes))
	if total < sweepEvery {
		return
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run removes stored votes from the stream until ctx ends.
func (s *sweeper) run(ctx context.Context, c *Conn, consumer jetstream.Consumer) {
	ticker := time.NewTicker(sweepPause)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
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

// removeStored removes all votes up to the first vote that no coordinator has acknowledged yet.
func (c *Conn) removeStored(ctx context.Context, consumer jetstream.Consumer) error {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	info, err := consumer.Info(ctx)
	if err != nil {
		return c.classify(ctx, err, "reading which messages of stream %s are stored", StreamVotes)
	}
	// Before 2.12.10 and 2.14.2, nats-server takes a purge up to sequence 1 for a purge of all messages.
	if info.AckFloor.Stream == 0 {
		return nil
	}
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return c.classify(ctx, err, "finding stream %s", StreamVotes)
	}
	err = stream.Purge(ctx, jetstream.WithPurgeSequence(info.AckFloor.Stream+1))
	return c.classify(ctx, err, "removing stored messages from stream %s", StreamVotes)
}
