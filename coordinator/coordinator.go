package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// Bus is what the coordinator needs of the message bus.
type Bus interface {
	// Votes hands over batches of messages until ctx ends. A batch is
	// acknowledged once handle returns nil and given again after an error.
	Votes(ctx context.Context, batch int, handle func(context.Context, []bus.Message) error) error
	// AwaitVotes returns when the coordinators have stored every vote that is on the bus now.
	AwaitVotes(ctx context.Context) error
	PublishTask(ctx context.Context, suite string, tasks ...bus.Task) error
	PublishReceipt(ctx context.Context, rebuilder string, envelopes ...*attest.Envelope) error
	PublishEvent(ctx context.Context, events ...bus.Event) error
	// EnsureRebuilder makes the consumers that a rebuilder reads with.
	EnsureRebuilder(ctx context.Context, name string) error
	Decide(ctx context.Context, r bus.DecideRequest) (bus.DecideReply, error)
	Sign(ctx context.Context, r bus.SignRequest) (bus.SignReply, error)
}

// Prover proves entries of the evidence log.
type Prover interface {
	// Proof proves the entry at index under the first published checkpoint over
	// it that those who trust a policy accept. ErrNotFound if there is none yet.
	Proof(ctx context.Context, index int64, under *policy.Version) (translog.Proof, error)
	// Delay says why the newest entries are not published, to follow "the log is";
	// empty if nothing keeps them back.
	Delay() string
}

// Config is what a coordinator needs.
type Config struct {
	Store  Store
	Reader StatusReader
	Bus    Bus
	Prover Prover
	// Trust is the pinned policy; newer ones come out of the store.
	Trust *policy.Chain
	// Key is the opening key, which the policy must list.
	Key attest.SigningKey
	// Batch bounds the votes that one transaction commits; zero means 1000. One
	// is row by row, which costs several times as much.
	Batch int
	// OnPolicy, if not nil, is called with every policy newer than Trust's newest
	// before the bus is prepared for its rebuilders: the single box's own
	// NATS server must know them first. It is called again with the same policy
	// until it has succeeded and the bus is prepared.
	OnPolicy func(ctx context.Context, v *policy.Version) error
	// Unable, if not nil, says at once why this replica should leave work to the others. It then
	// opens no further attempts, and neither takes nor extends leases.
	Unable func() error
	// Dashboard is the public URL of the dashboard, for the links that commands print. It can be empty.
	Dashboard string
	// UnsignedAfter and RetryAfter are for tests; zero means [UnsignedAfter] and [RetryAfter].
	UnsignedAfter, RetryAfter time.Duration
	Log                       *slog.Logger // nil discards
}

// Coordinator moves releases through their states. Any number may run over one store.
type Coordinator struct {
	store    Store
	reader   StatusReader
	bus      Bus
	signer   bus.SignerClient // over bus
	prover   Prover
	trust    *policy.Chain
	key      attest.SigningKey
	log      *slog.Logger
	metrics  *metrics
	events   *broadcast
	logGrown *broadcast // the log has a newer checkpoint
	batch    int
	// unsignedAfter is how long a decision in the log waits for its signatures
	// before its evidence is shown without.
	unsignedAfter    time.Duration
	retryAfter       time.Duration // the first pause after an attempt that machines failed
	decisionFailures failures      // of requests to decide a release
	releases         *queue
	indexes          *queue
	approved         *queue
	pendingChecks    *semaphore.Weighted // indexes that are to be checked
	activeCheck      *semaphore.Weighted // the one of them that the signer has
	readSlots        *semaphore.Weighted // answers about the log
	listedFilesGroup singleflight.Group  // see [Coordinator.noteListedFiles]
	recordGroup      singleflight.Group  // see [Coordinator.recordLastSigned]
	contentGroup     singleflight.Group  // see [Coordinator.shareContent]
	parties          parties
	deliveries       deliveries
	dashboard        string       // its URL
	unable           func() error // may be nil
}

// New returns a coordinator. [Coordinator.Prepare] comes next, then
// [Coordinator.Run] and, beside it, serving [Coordinator.API].
func New(c Config) (*Coordinator, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Key.Algorithm() != attest.ECDSAP256 {
		return nil, fmt.Errorf("opening key is %v, must be %v", c.Key.Algorithm(), attest.ECDSAP256)
	}
	if _, err := c.Trust.Newest().CoordinatorKey(c.Key.Name()); err != nil {
		return nil, fmt.Errorf("opening key in the pinned policy: %w", err)
	}
	return &Coordinator{
		store: c.Store, reader: c.Reader, bus: c.Bus, signer: bus.SignerClient{Conn: c.Bus}, prover: c.Prover, trust: c.Trust, key: c.Key, log: c.Log,
		metrics: newMetrics(), events: newBroadcast(), logGrown: newBroadcast(), batch: cmp.Or(c.Batch, ingestBatch),
		unsignedAfter: cmp.Or(c.UnsignedAfter, UnsignedAfter), dashboard: c.Dashboard,
		retryAfter:    cmp.Or(c.RetryAfter, RetryAfter),
		releases:      newQueue(TopicSign, "release", signAtOnce),
		indexes:       newQueue(TopicIndex, "index", indexesAtOnce),
		approved:      newQueue(TopicApproval, "approval", approvedAtOnce),
		pendingChecks: semaphore.NewWeighted(checksWaiting),
		activeCheck:   semaphore.NewWeighted(1),
		readSlots:     semaphore.NewWeighted(readsAtOnce),
		parties:       parties{onPolicy: c.OnPolicy, first: c.Trust.Newest().Serial},
		deliveries:    newDeliveries(c.Store),
		unable:        c.Unable,
	}, nil
}

// Prepare stores the pinned policy if the store does not know it and loads the
// others. It comes before everything else: an opening names a stored policy.
func (c *Coordinator) Prepare(ctx context.Context) error {
	if err := c.retryWhileUnavailable(ctx, "policies", c.storePinned); err != nil {
		return err
	}
	return c.retryWhileUnavailable(ctx, "policies", c.loadPolicies)
}

// Run works until ctx ends or a fault that no repetition can mend.
func (c *Coordinator) Run(ctx context.Context) error {
	defer c.releases.running.Wait()
	defer c.indexes.running.Wait()
	defer c.approved.running.Wait()
	group, ctx := errgroup.WithContext(ctx)
	topics, err := c.store.Listen(ctx)
	if err != nil {
		return fmt.Errorf("listening for notifications: %w", err)
	}
	loops := map[Topic]*loop{
		TopicPolicy:    {work: c.loadPolicies},
		TopicTasks:     {work: c.publishTasks},
		TopicRetry:     {work: c.openNext, timed: true, needsAble: true},
		TopicEvaluate:  {work: c.evaluate, timed: true},
		TopicDecide:    {work: c.decide, timed: true, needsAble: true},
		TopicSign:      {work: c.sign, timed: true, needsAble: true},
		TopicEvents:    {work: c.publishEvents},
		TopicUnsigned:  {work: c.publishUnsigned, timed: true}, // time alone makes a decision due
		TopicReword:    {work: c.reword, timed: true},
		TopicIndex:     {work: c.signIndexes, timed: true, needsAble: true},
		TopicApproval:  {work: c.signApproved, timed: true, needsAble: true},
		TopicCatalogue: {work: c.catalogue, timed: true},
		topicRank:      {work: c.rank, timed: true},
		topicOffered:   {work: c.recordOffered, timed: true},
		topicQueue:     {work: c.openQueued, timed: true, needsAble: true},
	}
	for topic, l := range loops {
		l.topic, l.wake = topic, make(chan struct{}, 1)
		group.Go(func() error { return c.runLoop(ctx, l) })
	}
	group.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case topic, ok := <-topics:
				if !ok {
					return ctx.Err()
				}
				switch topic {
				case TopicEvents:
					c.events.notify()
					loops[topicRank].poke()
					loops[topicQueue].poke()
				case TopicEvaluate:
					loops[topicQueue].poke()
				case TopicLog:
					c.logGrown.notify()
				case TopicIndex:
					c.indexes.changed.notify()
					loops[topicOffered].poke()
				case TopicApproval:
					c.approved.changed.notify()
				case TopicDelivery:
					c.deliveries.requested.notify()
				default:
				}
				if l := loops[topic]; l != nil {
					l.poke()
				}
			}
		}
	})
	group.Go(func() error { return c.dropCopies(ctx) })
	group.Go(func() error { return c.bus.Votes(ctx, c.batch, c.ingest) })
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// loop does all work of one topic whenever it is woken, or when something
// falls due that no notification announces.
type loop struct {
	topic     Topic
	wake      chan struct{}
	timed     bool
	needsAble bool // a replica that cannot work would take this work away from one that can
	work      func(context.Context) error
}

func (l *loop) poke() {
	select {
	case l.wake <- struct{}{}:
	default: // a wake-up is waiting already, and it will see this work too
	}
}

const (
	// firstPause and longPause bound the pauses after a failed piece of work.
	firstPause = 100 * time.Millisecond
	longPause  = 10 * time.Second
	// longestSleep bounds how late something is noticed that fell due unannounced:
	// a deadline set, or a lease taken and left behind, by another replica
	// since this one looked.
	longestSleep = 2 * time.Second
	// unablePause is how late a loop notices that its replica can work again.
	unablePause = 250 * time.Millisecond
)

func (c *Coordinator) able() bool { return c.unable == nil || c.unable() == nil }

func (c *Coordinator) runLoop(ctx context.Context, l *loop) error {
	pauses := retry.Pauses{First: firstPause, Longest: longPause}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-l.wake:
		case <-timer.C:
		}
		next, err := c.runRound(ctx, l)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, policy.ErrUnreadable):
			c.log.ErrorContext(ctx, "coordinator halted: it opens no releases, counts no votes and logs nothing", slog.Any("reason", err))
			return err
		case err != nil:
			c.metrics.failures.WithLabelValues(string(l.topic)).Inc()
			pause := pauses.Next()
			c.log.WarnContext(ctx, "background work failed, retrying", slog.Any("topic", l.topic), slog.Any("reason", err), slog.Any("pause", pause))
			timer.Reset(pause)
		default:
			pauses.Reset()
			if next > 0 {
				timer.Reset(next)
			} else {
				timer.Stop()
			}
		}
	}
}

// runRound works a topic off and returns how long until the next of it falls due.
func (c *Coordinator) runRound(ctx context.Context, l *loop) (time.Duration, error) {
	if l.needsAble && !c.able() {
		return unablePause, nil
	}
	if err := l.work(ctx); err != nil {
		return 0, err
	}
	if !l.timed {
		return 0, nil
	}
	due, err := c.store.NextDue(ctx, l.topic)
	if err != nil || due.IsZero() {
		return longestSleep, err
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return 0, err
	}
	const pause = 10 * time.Millisecond // what is overdue is in another replica's hands
	return min(max(due.Sub(now), pause), longestSleep), nil
}

// retryWhileUnavailable repeats work until it succeeds: at start the database and the bus
// may be later than we are.
func (c *Coordinator) retryWhileUnavailable(ctx context.Context, what string, work func(context.Context) error) error {
	pauses := retry.Pauses{First: firstPause, Longest: longPause}
	for {
		err := work(ctx)
		if err == nil || toBusError(err).Kind != bus.KindUnavailable {
			return err
		}
		c.log.WarnContext(ctx, "waiting for the database or the bus", slog.Any("for", what), slog.Any("reason", err))
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}
