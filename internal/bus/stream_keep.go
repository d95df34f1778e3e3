package bus

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// keepPause is the interval between two checks of the streams.
const keepPause = 2 * time.Second

// KeepStreams polls the streams of tasks, votes and receipts until ctx ends, and recreates
// them if the NATS servers have lost them.
//
// refill restores their content. Its argument age is the time since the task stream was
// created. refill must recreate the rebuilders' consumers, and arrange that tasks which
// were published before then are published again. It is called whenever KeepStreams finds
// streams that it has not seen before, and is retried until it succeeds. That includes the
// streams found at the start, because their creator may have crashed before it refilled
// them.
func (c *Conn) KeepStreams(ctx context.Context, o StreamOptions, refill func(ctx context.Context, age time.Duration) error) error {
	k := streamKeeper{conn: c, options: o, refill: refill}
	for failing := false; ; {
		err := k.restoreIfLost(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			c.log.WarnContext(ctx, "checking the streams failed, retrying", slog.Any("reason", err))
		}
		failing = err != nil
		if err := retry.Sleep(ctx, keepPause); err != nil {
			return err
		}
	}
}

type streamKeeper struct {
	conn    *Conn
	options StreamOptions
	refill  func(context.Context, time.Duration) error
	filled  map[string]time.Time // creation time by stream name, as of the last successful refill
}

// restoreIfLost recreates missing streams, and calls refill if any stream was created since
// the last successful refill.
func (k *streamKeeper) restoreIfLost(ctx context.Context) error {
	created, age, err := k.survey(ctx)
	if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrConsumerNotFound) {
		k.conn.log.WarnContext(ctx, "the bus has lost data, restoring streams and tasks", slog.Any("reason", err))
		k.filled = nil
		if err := k.conn.EnsureStreams(ctx, k.options); err != nil {
			return err
		}
		created, age, err = k.survey(ctx)
	}
	// Equal creation times mean that these are the streams that were refilled last.
	if err != nil || maps.EqualFunc(created, k.filled, time.Time.Equal) {
		return err
	}
	if err := k.refill(ctx, age); err != nil {
		return err
	}
	k.filled = created
	return nil
}

// survey returns when the streams of votes, receipts and tasks were created, and the age of
// the task stream. The times come from the server's clock, which need not agree with ours.
// It fails if one of these streams or the consumer of votes is missing.
func (k *streamKeeper) survey(ctx context.Context) (created map[string]time.Time, age time.Duration, err error) {
	created = map[string]time.Time{}
	for _, name := range []string{StreamVotes, StreamReceipts, StreamTasks} {
		info, err := k.conn.streamInfo(ctx, name)
		if err != nil {
			return nil, 0, err
		}
		created[name] = info.Created
		if name == StreamTasks {
			age = info.TimeStamp.Sub(info.Created)
		}
	}
	_, err = k.conn.lookupConsumer(ctx, StreamVotes, votesConsumer)
	return created, age, err
}

func (c *Conn) streamInfo(ctx context.Context, name string) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	stream, err := c.js.Stream(ctx, name)
	if err != nil {
		return nil, c.classify(ctx, err, "reading stream %s", name)
	}
	return stream.CachedInfo(), nil
}
