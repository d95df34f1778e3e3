package bus

import (
	"context"
	"log/slog"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/reprosign/reprosign/attest"
)

// receiptsAhead is how many receipts are prefetched. [Conn.Events] buffers as many events.
const receiptsAhead = 64

// Receipts passes the coordinator's signed replies to the rebuilder's votes to handle, one
// at a time, until ctx ends. A reply is a receipt or a rejection. Receipts drops malformed
// messages, but verifies no signature. If handle returns an error, it is called again with
// the same envelope after a backoff.
//
// The processes of one rebuilder share a consumer, so a process may receive the receipts
// for another process's statements. It can request its own with [Conn.AskReceipts].
func (c *Conn) Receipts(ctx context.Context, rebuilder string, handle func(*attest.Envelope) error) error {
	return c.consume(ctx, StreamReceipts, receiptsConsumer(rebuilder), func(ctx context.Context, consumer jetstream.Consumer) error {
		receipts, err := pull(consumer, jetstream.PullMaxMessages(receiptsAhead))
		if err != nil {
			return err
		}
		defer receipts.Stop()
		for {
			m, err := receipts.Next(jetstream.NextContext(ctx))
			if err != nil {
				return err
			}
			c.handleReceipt(ctx, m, handle)
		}
	})
}

func (c *Conn) handleReceipt(ctx context.Context, m jetstream.Msg, handle func(*attest.Envelope) error) {
	c.countDelivery(m)
	e := new(attest.Envelope)
	if err := decode(m.Data(), attest.MaxEnvelope, e); err != nil {
		c.log.ErrorContext(ctx, "nats receipt dropped", slog.String("subject", m.Subject()), slog.Any("error", err))
		c.logAckError(m, m.Term())
		return
	}
	pauses := newPauses()
	for {
		err := handle(e)
		if err == nil {
			c.logAckError(m, m.Ack())
			return
		}
		c.log.WarnContext(ctx, "storing a receipt failed, retrying", slog.Any("error", err))
		if pauses.Wait(ctx) != nil {
			return
		}
		c.logAckError(m, m.InProgress())
	}
}

// Events passes the state changes of releases to handle as they arrive, until ctx ends.
// Events are only hints: they are lost while the connection is down, or if handle is too
// slow. So a caller that waits for a release must also query its status.
func (c *Conn) Events(ctx context.Context, handle func(Event)) error {
	const all = "event.>"
	ctx, done := c.cancelOnDenial(ctx, subscribing, all)
	defer done()
	events := make(chan *nats.Msg, receiptsAhead)
	sub, err := c.nc.ChanSubscribe(all, events)
	if err != nil {
		return c.classify(ctx, err, "listening to events")
	}
	defer c.unsubscribe(sub)
	for {
		select {
		case m := <-events:
			c.metrics.count(received, m.Subject, len(m.Data))
			var e Event
			if err := decode(m.Data, MaxMessage, &e); err != nil {
				c.log.WarnContext(ctx, "nats event dropped", slog.String("subject", m.Subject), slog.Any("error", err))
				continue
			}
			handle(e)
		case <-ctx.Done():
			if KindOf(context.Cause(ctx)) == KindDenied {
				return c.classify(ctx, ctx.Err(), "listening to events")
			}
			return nil
		}
	}
}

func (c *Conn) unsubscribe(sub *nats.Subscription) {
	if err := sub.Unsubscribe(); err != nil && !c.nc.IsClosed() {
		c.log.Warn("ending a nats subscription failed", slog.String("subject", sub.Subject), slog.Any("error", err))
	}
}
