package bus

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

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
