package bus

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/reprosign/reprosign/attest"
)

// PublishTask sends build tasks of a suite to all rebuilders, and returns when the bus has
// stored them. The bus drops a task that is sent again within two minutes, JetStream's
// default window. Rebuilders recognize a later duplicate by its release.
func (c *Conn) PublishTask(ctx context.Context, suite string, tasks ...Task) error {
	messages := make([]*nats.Msg, len(tasks))
	for i, t := range tasks {
		if t.Opening == nil || t.Request == nil {
			return Errorf(KindInvalid, "task holds no opening or no request")
		}
		m, err := encodeMessage(taskSubject(everyone, suite), t, MaxMessage)
		if err != nil {
			return fmt.Errorf("publishing a task of suite %s: %w", suite, err)
		}
		// JetStream deduplicates by this ID across the whole stream. That is safe because
		// only coordinators can publish tasks. Votes have no ID, because one rebuilder
		// could suppress another's vote with it.
		m.Header = nats.Header{jetstream.MsgIDHeader: {t.Opening.Digest().String()}}
		messages[i] = m
	}
	return c.publish(ctx, "task.", messages)
}

// PublishVote sends a rebuilder's statements, and returns when the bus has stored them. The rebuilder knows
// that the coordinator has them too only when it gets a receipt.
func (c *Conn) PublishVote(ctx context.Context, rebuilder string, votes ...EncodedVote) error {
	messages := make([]*nats.Msg, len(votes))
	for i, v := range votes {
		if v.data == nil {
			return Errorf(KindInvalid, "vote was not encoded")
		}
		messages[i] = &nats.Msg{Subject: voteSubject(rebuilder), Data: v.data}
	}
	return c.publish(ctx, voteSubject(rebuilder), messages)
}

// PublishReceipt sends a rebuilder the coordinator's signed receipts or rejections of its
// votes.
func (c *Conn) PublishReceipt(ctx context.Context, rebuilder string, envelopes ...*attest.Envelope) error {
	messages := make([]*nats.Msg, len(envelopes))
	for i, e := range envelopes {
		m, err := encodeMessage(receiptSubject(rebuilder), e, attest.MaxEnvelope)
		if err != nil {
			return fmt.Errorf("publishing a receipt for %s: %w", rebuilder, err)
		}
		messages[i] = m
	}
	return c.publish(ctx, receiptSubject(rebuilder), messages)
}

// PublishEvent sends events to all listeners. The stream of events is kept in memory, so a NATS server loses
// it at a restart. If this connection has called [Conn.EnsureStreams], PublishEvent then creates the stream
// again and retries.
func (c *Conn) PublishEvent(ctx context.Context, events ...Event) error {
	messages := make([]*nats.Msg, len(events))
	for i, e := range events {
		m, err := encodeMessage(eventSubject(e.Suite, e.State), e, MaxMessage)
		if err != nil {
			return fmt.Errorf("publishing an event of suite %s: %w", e.Suite, err)
		}
		messages[i] = m
	}
	err := c.publish(ctx, "event.", messages)
	stream := c.events.Load()
	if KindOf(err) != KindUnavailable {
		return err
	}
	if stream == nil {
		return err
	}
	if ensureErr := c.ensureStream(ctx, *stream); ensureErr != nil {
		return err
	}
	return c.publish(ctx, "event.", messages)
}

func encodeMessage(subject string, v any, limit int) (*nats.Msg, error) {
	data, err := encode(v, limit)
	if err != nil {
		return nil, err
	}
	return &nats.Msg{Subject: subject, Data: data}, nil
}

// publish sends messages, and returns when JetStream has acknowledged all of them. prefix
// is the start of their subjects, by which a permission error of the server is recognized.
// After an error, any of the messages may have arrived, and the caller must send all of
// them again.
func (c *Conn) publish(ctx context.Context, prefix string, messages []*nats.Msg) error {
	ctx, done := c.cancelOnDenial(ctx, publishing, prefix)
	defer done()
	for batch := range slices.Chunk(messages, maxAsync) {
		if err := c.publishBatch(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// publishBatch sends all messages first, and only then waits for their acknowledgements.
func (c *Conn) publishBatch(ctx context.Context, messages []*nats.Msg) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	futures := make([]jetstream.PubAckFuture, 0, len(messages))
	for _, m := range messages {
		f, err := c.js.PublishMsgAsync(m, jetstream.WithStallWait(publishTimeout))
		if err != nil {
			return c.classify(ctx, err, "publishing to %s", m.Subject)
		}
		futures = append(futures, f)
	}
	for i, f := range futures {
		var err error
		select {
		case <-f.Ok():
			c.metrics.count(sent, messages[i].Subject, len(messages[i].Data))
		case err = <-f.Err():
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return c.classify(ctx, err, "publishing to %s", messages[i].Subject)
		}
	}
	return nil
}
