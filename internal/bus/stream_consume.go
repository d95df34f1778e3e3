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
	// lookupTimeout bounds one question for a consumer.
	lookupTimeout = 5 * time.Second
	// pullExpiry is how long a server sends messages to a reader that has fallen silent.
	pullExpiry = 5 * time.Second
	// pullHeartbeat is how often a server confirms that it has a reader's request.
	pullHeartbeat = time.Second
	// minBackoff and maxBackoff bound the pause before something is tried again.
	// It doubles in between and stays well below AckWait.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// newPauses returns those before something is tried again.
func newPauses() retry.Pauses { return retry.Pauses{First: minBackoff, Longest: maxBackoff} }

// consume runs read on a durable consumer until ctx ends, and finds the
// consumer anew whenever read returns. It waits for a consumer that does not
// exist yet: an agent may be there before its enrolment. A refusal by the
// server is the only error it returns.
func (c *Conn) consume(ctx context.Context, stream, name string, read func(context.Context, jetstream.Consumer) error) error {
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

// pull asks for a consumer's messages, and again when two heartbeats are missing: a new leader, a
// reload or a loss of storage drops the request without a word. That is no error, because on a
// slow link the heartbeats may only be late, behind the very message that is awaited.
func pull(consumer jetstream.Consumer, limits ...jetstream.PullMessagesOpt) (jetstream.MessagesContext, error) {
	return consumer.Messages(append(limits,
		jetstream.PullExpiry(pullExpiry), jetstream.PullHeartbeat(pullHeartbeat), jetstream.WithMessagesErrOnMissingHeartbeat(false))...)
}

// lookupConsumer finds a consumer without asking for its stream, which a party outside
// the house may not.
func (c *Conn) lookupConsumer(ctx context.Context, stream, name string) (jetstream.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return c.js.Consumer(ctx, stream, name)
}

// countDelivery counts a delivered message and returns how often it was delivered.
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

// logAckError logs an acknowledgement that was not sent. The message then comes
// again, which every reader must bear anyway.
func (c *Conn) logAckError(m jetstream.Msg, err error) {
	if err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
		c.log.Warn("nats acknowledgement lost", slog.String("subject", m.Subject()), slog.Any("error", err))
	}
}
