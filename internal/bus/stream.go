package bus

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	// AckWait is how long a message may be worked on before JetStream delivers
	// it again; whoever needs longer extends it well before.
	// A task that is lost with a server is late by as much. It must outlast the
	// election that follows, or running builds would be handed out again.
	AckWait = 20 * time.Second
	// voteAckWait replaces it for votes, which may come twice at no cost.
	voteAckWait = 8 * time.Second

	// maxPending bounds the votes that are delivered and not yet acknowledged,
	// over all coordinators.
	maxPending = 20_000

	// maxReceipts bounds the receipts that are kept for one rebuilder; whoever
	// missed older ones asks for them. A flood of bad votes is answered with as
	// many rejections.
	maxReceipts = 16_384

	// maxEvents bounds the events that are kept, in memory: they are hints, and
	// whoever missed one asks for the status.
	maxEvents = 100_000

	// leaderTimeout bounds one request to make a stream or consumer: servers without
	// a leader do not answer at all.
	leaderTimeout = 5 * time.Second

	// noLimit is JetStream's own sign for it.
	noLimit = -1
)

// StreamOptions are the parts of the streams that an operator chooses.
type StreamOptions struct {
	// Replicas is the number of servers that keep each message: 1, or 3 in a cluster.
	Replicas int
	// MaxAge is how long tasks, votes and receipts are kept; longer than the
	// longest deadline of a suite. Zero means DefaultMaxAge.
	MaxAge time.Duration
	// MaxUnread bounds the votes of one rebuilder that wait for a coordinator:
	// JetStream refuses further ones with an error that the publisher sees, of
	// KindUnavailable, and takes others' all the same. With MaxVote it bounds
	// what one rebuilder can take of the disk. Zero means DefaultMaxUnread.
	MaxUnread int
}

// DefaultMaxAge is the MaxAge of streams when none is chosen.
const DefaultMaxAge = 14 * 24 * time.Hour

// DefaultMaxUnread is the MaxUnread when none is chosen: at most 2 GiB of each rebuilder.
const DefaultMaxUnread = 2048

// EnsureStreams makes the streams and the coordinators' consumer, or brings
// them to these options. Coordinators call it when they start. It waits for a
// cluster that has just started, and says in the log for what.
//
// Messages age out; they are not kept until everybody has read them. A
// rebuilder that is enrolled late then still finds the open tasks, and one that
// has died does not fill the disk. Votes are also removed soon after they were
// stored (Votes), so that what is there is what MaxUnread counts. They are not
// de-duplicated by a message id: ids are stream-wide, so that one rebuilder
// could silence another by using its id first.
func (c *Conn) EnsureStreams(ctx context.Context, o StreamOptions) error {
	o.MaxAge = cmp.Or(o.MaxAge, DefaultMaxAge)
	o.MaxUnread = cmp.Or(o.MaxUnread, DefaultMaxUnread)
	file := jetstream.StreamConfig{
		Retention: jetstream.LimitsPolicy, Storage: jetstream.FileStorage, Discard: jetstream.DiscardOld,
		MaxAge: o.MaxAge, Replicas: o.Replicas, MaxMsgSize: MaxMessage,
		DenyDelete: true, DenyPurge: true,
	}
	tasks := file
	votes := file
	receipts := file
	events := file
	tasks.Name = StreamTasks
	tasks.Subjects = []string{"task.*.*"}
	votes.Name = StreamVotes
	votes.Subjects = []string{"vote.*"}
	votes.MaxMsgSize = MaxVote
	votes.DenyPurge = false
	votes.Discard = jetstream.DiscardNew
	votes.DiscardNewPerSubject = true
	votes.MaxMsgsPerSubject = int64(o.MaxUnread)
	receipts.Name = StreamReceipts
	receipts.Subjects = []string{"receipt.*"}
	receipts.MaxMsgsPerSubject = maxReceipts
	events.Name = StreamEvents
	events.Subjects = []string{"event.*.*"}
	events.Storage = jetstream.MemoryStorage
	events.MaxMsgs = maxEvents
	for _, s := range []jetstream.StreamConfig{tasks, votes, receipts, events} {
		if err := c.awaitJetStream(ctx, func(ctx context.Context) error { return c.ensureStream(ctx, s) }); err != nil {
			return err
		}
	}
	c.events.Store(&events)
	return c.awaitJetStream(ctx, func(ctx context.Context) error {
		return c.ensureConsumer(ctx, StreamVotes, jetstream.ConsumerConfig{Durable: votesConsumer, MaxAckPending: maxPending, AckWait: voteAckWait})
	})
}

func (c *Conn) ensureStream(ctx context.Context, cfg jetstream.StreamConfig) error {
	guarded, done := c.cancelOnDenial(ctx, publishing, c.id.jetStreamPrefix())
	defer done()
	_, err := c.js.CreateOrUpdateStream(guarded, cfg)
	return c.classify(guarded, err, "creating stream %s", cfg.Name)
}

// awaitJetStream repeats do until JetStream is able to do it. The servers of a
// cluster that has just started have no leader at first, and then not enough
// members for all replicas.
func (c *Conn) awaitJetStream(ctx context.Context, do func(context.Context) error) error {
	pauses := newPauses()
	reported := ""
	for {
		attempt, done := context.WithTimeout(ctx, leaderTimeout)
		err := do(attempt)
		done()
		if ctx.Err() != nil || !isJetStreamNotReady(err) {
			return err
		}
		if reason := err.Error(); reason != reported {
			c.log.WarnContext(ctx, "waiting for JetStream: a cluster needs most of its servers, and one for each replica", slog.Any("reason", err))
			reported = reason
		}
		if pauses.Wait(ctx) != nil {
			return err
		}
	}
}

// isJetStreamNotReady tells a JetStream that is not able to do something yet from one that
// never will.
func isJetStreamNotReady(err error) bool {
	var api *jetstream.APIError
	if !errors.As(err, &api) {
		return KindOf(err) == KindUnavailable
	}
	const noPeers, notInCluster = 10005, 10074 // for as many replicas
	return api.ErrorCode == noPeers || api.Code >= http.StatusInternalServerError && api.ErrorCode != notInCluster
}

// EnsureRebuilder makes the consumers through which a rebuilder's agents get
// tasks and receipts. Coordinators call it for every rebuilder of the policy.
func (c *Conn) EnsureRebuilder(ctx context.Context, name string) error {
	if err := (Identity{RoleRebuilder, name}).Check(); err != nil {
		return err
	}
	err := c.ensureConsumer(ctx, StreamTasks, jetstream.ConsumerConfig{
		Durable: tasksConsumer(name), FilterSubjects: []string{taskSubject(everyone, "*"), taskSubject(name, "*")},
		// Tasks that an agent has put off count as delivered. With a limit, many of them would stop all others.
		MaxAckPending: noLimit,
	})
	if err != nil {
		return err
	}
	return c.ensureConsumer(ctx, StreamReceipts, jetstream.ConsumerConfig{
		Durable: receiptsConsumer(name), FilterSubjects: []string{receiptSubject(name)},
	})
}

func (c *Conn) ensureConsumer(ctx context.Context, stream string, cfg jetstream.ConsumerConfig) error {
	cfg.AckPolicy = jetstream.AckExplicitPolicy
	cfg.DeliverPolicy = jetstream.DeliverAllPolicy
	cfg.AckWait = cmp.Or(cfg.AckWait, AckWait)
	cfg.MaxDeliver = noLimit
	guarded, done := c.cancelOnDenial(ctx, publishing, c.id.jetStreamPrefix())
	defer done()
	_, err := c.js.CreateOrUpdateConsumer(guarded, stream, cfg)
	return c.classify(guarded, err, "creating consumer %s of stream %s", cfg.Durable, stream)
}
