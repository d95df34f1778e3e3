package bus

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// lookupTimeout is the timeout for looking up a consumer.
	lookupTimeout = 5 * time.Second
	// pullExpiry is the lifetime of a pull request. It limits how long a server keeps
	// sending messages to a reader that has died.
	pullExpiry = 5 * time.Second
	// pullHeartbeat is how often a server confirms that it has a reader's request.
	pullHeartbeat = time.Second
	// minBackoff and maxBackoff limit the exponential backoff of retries, which stays well
	// below AckWait.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// newPauses returns the backoff for retries.
func newPauses() retry.Pauses { return retry.Pauses{First: minBackoff, Longest: maxBackoff} }

// consume calls read with the named durable consumer until ctx ends. Whenever read returns,
// it looks up the consumer again and retries. It waits for a consumer that does not exist
// yet, because a rebuilder may start before its enrollment. It returns an error only if the
// server denies access or the connection is closed.
func (c *Conn) consume(ctx context.Context, stream, name string, read func(context.Context, jetstream.Consumer) error) error {
	// End ctx if the server denies this party access to the consumer API.
	ctx, done := c.cancelOnDenial(ctx, publishing, c.id.jetStreamPrefix()+".CONSUMER.")
	defer done()
	pauses := newPauses()
	for {
		consumer, err := c.lookupConsumer(ctx, stream, name)
		if err == nil {
			pauses.Reset()
			err = read(ctx, consumer)
		}
		if ctx.Err() != nil {
			break
		}
		if c.nc.IsClosed() {
			return wrapf(err, KindUnavailable, "reading consumer %s of stream %s: connection closed", name, stream)
		}
		c.log.WarnContext(ctx, "reading a nats consumer failed, retrying",
			slog.String("stream", stream), slog.String("consumer", name), slog.Any("error", err))
		if pauses.Wait(ctx) != nil {
			break
		}
	}
	if err := context.Cause(ctx); KindOf(err) == KindDenied {
		return c.classify(ctx, err, "reading consumer %s of stream %s", name, stream)
	}
	return nil
}

// pull returns an iterator over the consumer's messages. The iterator renews its pull
// request when two heartbeats are missing, because a new leader, a reload or a loss of
// storage drops the request silently. Missing heartbeats are not an error: on a slow link
// they may only be queued behind the awaited message.
func pull(consumer jetstream.Consumer, limits ...jetstream.PullMessagesOpt) (jetstream.MessagesContext, error) {
	return consumer.Messages(append(limits,
		jetstream.PullExpiry(pullExpiry), jetstream.PullHeartbeat(pullHeartbeat), jetstream.WithMessagesErrOnMissingHeartbeat(false))...)
}

// lookupConsumer returns the named consumer. It does not query the stream, because
// rebuilders have no permission for that.
func (c *Conn) lookupConsumer(ctx context.Context, stream, name string) (jetstream.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return c.js.Consumer(ctx, stream, name)
}

// countDelivery records m in the metrics, and returns how often it was delivered.
func (c *Conn) countDelivery(m jetstream.Msg) uint64 {
	c.metrics.count(received, m.Subject(), len(m.Data()))
	meta, err := m.Metadata()
	if err != nil {
		return 1
	}
	if meta.NumDelivered > 1 {
		c.metrics.redeliveries.WithLabelValues(topic(m.Subject())).Inc()
	}
	return meta.NumDelivered
}

// logAckError logs err as a failure to acknowledge m, unless err is nil or the connection
// is closed. The message may then be redelivered, which every consumer must tolerate
// anyway.
func (c *Conn) logAckError(m jetstream.Msg, err error) {
	if err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		c.log.Warn("nats acknowledgement lost", slog.String("subject", m.Subject()), slog.Any("error", err))
	}
}
