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
	// AckWait is how long a message may stay unacknowledged before JetStream redelivers it.
	// A consumer that needs longer must report progress before then.
	//
	// The value is a compromise. If a NATS server fails while it delivers a task, the task
	// is delayed by AckWait. But AckWait must outlast the leader election after that
	// failure, or the tasks of running builds would be redelivered.
	AckWait = 20 * time.Second
	// voteAckWait replaces AckWait for votes, whose redelivery does no harm.
	voteAckWait = 8 * time.Second

	// maxPending bounds the votes that are delivered and not yet acknowledged,
	// over all coordinators.
	maxPending = 20_000

	// maxReceipts limits the receipts (the coordinator's signed replies to votes) that are
	// kept for one rebuilder, because a flood of bad votes causes as many rejections. A
	// rebuilder that has missed older receipts requests them with [Conn.AskReceipts].
	maxReceipts = 16_384

	// maxEvents limits the events that the server keeps in memory. Events are only hints: a
	// client that has missed one queries the status.
	maxEvents = 100_000

	// leaderTimeout is the timeout of one request about a stream or consumer. Servers
	// without a leader do not reply at all.
	leaderTimeout = 5 * time.Second

	// noLimit is JetStream's value for an unlimited setting.
	noLimit = -1
)

// StreamOptions are the configurable settings of the JetStream streams that carry build
// tasks, votes, receipts and events.
type StreamOptions struct {
	// Replicas is the number of servers that keep each message: 1, or 3 in a cluster.
	Replicas int
	// MaxAge is how long messages are kept. It should exceed the longest time for which a
	// suite accepts votes. Zero means [DefaultMaxAge].
	MaxAge time.Duration
	// MaxUnread limits the votes of one rebuilder that wait for a coordinator. JetStream
	// refuses further votes of that rebuilder, which gets an error of [KindUnavailable],
	// but still accepts those of other rebuilders. Together with [MaxVote] it limits the
	// disk space that one rebuilder can use. Zero means [DefaultMaxUnread].
	MaxUnread int
}

// DefaultMaxAge is the MaxAge of streams when none is chosen.
const DefaultMaxAge = 14 * 24 * time.Hour

// DefaultMaxUnread is the default of MaxUnread. It allows at most 2 GiB of votes per
// rebuilder.
const DefaultMaxUnread = 2048

// EnsureStreams creates the streams and the coordinators' consumer, or updates them to
// match o. Coordinators call it when they start. It waits for a cluster that has just
// started, and logs the reason for the wait.
//
// Messages expire by age; they are not kept until every consumer has read them. So a
// rebuilder that is enrolled late still finds the open tasks, and a dead rebuilder does not
// fill the disk. [Conn.Votes] also removes votes soon after they are stored, so that
// MaxUnread counts the unstored ones. Votes are not deduplicated by a message ID: IDs are
// stream-wide, so one rebuilder could silence another by using its ID first.
func (c *Conn) EnsureStreams(ctx context.Context, o StreamOptions) error {
	o.MaxAge = cmp.Or(o.MaxAge, DefaultMaxAge)
	o.MaxUnread = cmp.Or(o.MaxUnread, DefaultMaxUnread)
	common := jetstream.StreamConfig{
		Retention: jetstream.LimitsPolicy, Storage: jetstream.FileStorage, Discard: jetstream.DiscardOld,
		MaxAge: o.MaxAge, Replicas: o.Replicas, MaxMsgSize: MaxMessage,
		DenyDelete: true, DenyPurge: true,
	}
	tasks := common
	votes := common
	receipts := common
	events := common
	tasks.Name = StreamTasks
	tasks.Subjects = []string{"task.*.*"}
	votes.Name = StreamVotes
	votes.Subjects = []string{"vote.*"}
	votes.MaxMsgSize = MaxVote
	// [Conn.Votes] purges the votes that are stored. At the limit, refuse a rebuilder's new
	// votes instead of dropping its old ones.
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

// awaitJetStream calls do, and retries it while JetStream is not ready. A cluster that has
// just started has no leader at first, and then too few members for all replicas.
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

// isJetStreamNotReady reports whether err is a temporary error of JetStream.
func isJetStreamNotReady(err error) bool {
	var api *jetstream.APIError
	if !errors.As(err, &api) {
		return KindOf(err) == KindUnavailable
	}
	// A server error (5xx) is temporary, with one exception. JetStream has two error codes
	// for replicas that cannot be placed. noPeers is temporary, because more peers may
	// still join. notInCluster is the exception, because a single server never becomes a
	// cluster.
	const noPeers, notInCluster = 10005, 10074
	return api.ErrorCode == noPeers || api.Code >= http.StatusInternalServerError && api.ErrorCode != notInCluster
}

// EnsureRebuilder creates or updates the consumers from which the named rebuilder's
// processes read tasks and receipts. Coordinators call it for every rebuilder of the
// policy.
func (c *Conn) EnsureRebuilder(ctx context.Context, name string) error {
	if err := (Identity{RoleRebuilder, name}).Check(); err != nil {
		return err
	}
	err := c.ensureConsumer(ctx, StreamTasks, jetstream.ConsumerConfig{
		Durable: tasksConsumer(name), FilterSubjects: []string{taskSubject(everyone, "*"), taskSubject(name, "*")},
		// Postponed tasks count as pending. With a limit, enough of them would block all
		// other tasks.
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
