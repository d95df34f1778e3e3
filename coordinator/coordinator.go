package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/metric"
)

// Bus is the coordinator's connection to the message bus.
type Bus interface {
	// Votes calls handle with batches of vote messages until ctx ends. A batch is
	// acknowledged when handle returns nil, and is redelivered if handle returns an error.
	Votes(ctx context.Context, batch int, handle func(context.Context, []bus.Message) error) error
	// AwaitVotes returns nil when the coordinators have stored every vote that is on the
	// bus now. It fails if that takes too long.
	AwaitVotes(ctx context.Context) error
	// PublishTask sends tasks to the rebuilders of suite.
	PublishTask(ctx context.Context, suite string, tasks ...bus.Task) error
	// PublishReceipt sends signed receipts or rejections to rebuilder.
	PublishReceipt(ctx context.Context, rebuilder string, envelopes ...*attest.Envelope) error
	// PublishEvent announces state changes of releases.
	PublishEvent(ctx context.Context, events ...bus.Event) error
	// EnsureRebuilder creates the bus consumers of the named rebuilder, unless they exist.
	EnsureRebuilder(ctx context.Context, name string) error
	// Decide asks the signer to decide a batch of releases.
	Decide(ctx context.Context, r bus.DecideRequest) (bus.DecideReply, error)
	// Sign asks the signer for signatures. [bus.SignerClient] also sends its requests about
	// indexes and approvals through Sign.
	Sign(ctx context.Context, r bus.SignRequest) (bus.SignReply, error)
}

// Prover proves entries of the evidence log.
type Prover interface {
	// Proof returns the inclusion proof of the entry at index. The proof uses a published
	// checkpoint (a signed tree head) that covers the entry and that the given policy
	// version accepts. The error wraps [ErrNotFound] if it finds no such checkpoint.
	Proof(ctx context.Context, index int64, version *policy.Version) (translog.Proof, error)
	// Delay returns the reason why the newest entries are not published, as a phrase that
	// completes "the log is". It returns "" if nothing delays them.
	Delay() string
}

// Config holds the dependencies and settings of a [Coordinator].
type Config struct {
	Store  Store
	Reader Reader
	Bus    Bus
	Prover Prover
	// Trust is the chain of policies that ends with the pinned policy, the one that is
	// trusted from the start. The coordinator adds newer policies from the store to it.
	Trust *policy.Chain
	// Key signs openings, the statements that start releases. The policy must list it.
	Key attest.SigningKey
	// Batch is the maximum number of votes that one transaction commits; zero means 1000. A
	// value of 1 commits each vote separately, which is several times as expensive.
	Batch int
	// OnPolicy, if not nil, is called when the newest stored policy has changed to one
	// after the pinned policy. It runs before the bus consumers of that policy's rebuilders
	// are created, because an embedded NATS server must learn of new rebuilders first. If
	// either step fails, both are repeated.
	OnPolicy func(ctx context.Context, v *policy.Version) error
	// Unable, if not nil, returns an error while this replica should leave the work to
	// other replicas. It must not block. While it returns an error, the replica extends no
	// leases on work for the signer, and its loops start no round that opens releases or
	// acquires such leases. A round that has started continues.
	Unable func() error
	// Dashboard is the public URL of the dashboard, for the links that commands print. It can be empty.
	Dashboard string
	// UnsignedAfter and RetryAfter are for tests; zero means [UnsignedAfter] and [RetryAfter].
	UnsignedAfter, RetryAfter time.Duration
	Log                       *slog.Logger // nil discards
}

// Coordinator moves releases through their states: it opens them, counts the rebuilders'
// votes, and requests decisions and signatures from the signer. Any number of replicas may
// run over one store.
type Coordinator struct {
	store   Store
	reader  Reader
	bus     Bus
	signer  bus.SignerClient // over bus
	prover  Prover
	trust   *policy.Chain
	key     attest.SigningKey
	log     *slog.Logger
	metrics *metrics
	// notified when releases change state
	events   *broadcast
	logGrown *broadcast // notified when the log has a newer checkpoint
	batch    int
	// unsignedAfter is how long a decision in the log waits for its signatures. After that,
	// its evidence is shown without signatures.
	unsignedAfter    time.Duration
	retryAfter       time.Duration  // the first pause after an attempt that failed because of machine faults
	decisionFailures failureTracker // failed requests to the signer for a release's decision
	// signing jobs for releases
	releases *jobQueue
	// signing jobs for repository indexes
	indexes *jobQueue
	// signing jobs for files and tags that people approved without a rebuild
	approved         *jobQueue
	pendingChecks    *semaphore.Weighted // limits the index checks that are running or waiting
	activeCheck      *semaphore.Weighted // lets one index check at a time call the signer
	readSlots        *semaphore.Weighted // limits concurrent reads of log entries and uploaded files
	listedFilesGroup singleflight.Group  // merges concurrent calls of recordListedFiles
	recordGroup      singleflight.Group  // merges concurrent calls of recordLastSigned
	contentGroup     singleflight.Group  // merges concurrent calls of readContentShared
	// parties tracks the policy for whose parties the bus has been set up.
	parties    busParties
	deliveries deliveries
	dashboard  string       // the dashboard's public URL
	unable     func() error // may be nil
}

// New returns a coordinator. Call [Coordinator.Prepare] next. Then call [Coordinator.Run],
// and serve [Coordinator.API] concurrently.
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
		releases:      newJobQueue(TopicSign, "release", signAtOnce),
		indexes:       newJobQueue(TopicIndex, "index", indexesAtOnce),
		approved:      newJobQueue(TopicApproval, "approval", approvedAtOnce),
		pendingChecks: semaphore.NewWeighted(checksWaiting),
		activeCheck:   semaphore.NewWeighted(1),
		readSlots:     semaphore.NewWeighted(readsAtOnce),
		parties:       busParties{onPolicy: c.OnPolicy, startSerial: c.Trust.Newest().Serial},
		deliveries:    newDeliveries(c.Store),
		unable:        c.Unable,
	}, nil
}

// Prepare stores the pinned policies that are newer than the stored ones (see
// [Coordinator.storePinned]), and loads the stored ones. It retries while the database or
// the bus is unavailable. Call it before any other method, because an opening must name a
// stored policy.
func (c *Coordinator) Prepare(ctx context.Context) error {
	if err := c.retryWhileUnavailable(ctx, "policies", c.storePinned); err != nil {
		return err
	}
	return c.retryWhileUnavailable(ctx, "policies", c.loadPolicies)
}

// Run runs the background loops and ingests votes, until ctx ends or an error occurs that a
// retry cannot fix. It waits for running signing jobs before it returns. Once the loops
// have started, canceling ctx is not an error.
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
	// Dispatch the store's notifications. Each wakes the loop of its topic, if there is
	// one. Some wake API calls that wait for a change, or loops whose work depends on that
	// topic.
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

// loop is the background worker of one topic. It calls work whenever it is woken by a
// notification, and again after an error.
type loop struct {
	topic Topic
	wake  chan struct{}
	// timed means that work can also become due without a notification, so the loop sets a
	// timer too.
	timed bool
	// needsAble pauses the loop while [Config].Unable fails, so that it takes no work away
	// from a healthy replica.
	needsAble bool
	work      func(context.Context) error
}

// poke wakes the loop without blocking.
func (l *loop) poke() {
	select {
	case l.wake <- struct{}{}:
	default: // a wake-up is waiting already, and it will see this work too
	}
}

const (
	// firstPause and longPause are the first and the longest backoff after an error.
	firstPause = 100 * time.Millisecond
	longPause  = 10 * time.Second
	// longestSleep is the longest sleep of a timed loop after a successful round. It limits
	// how late the loop notices a deadline that another replica has set, or a lease that
	// another replica has abandoned.
	longestSleep = 2 * time.Second
	// unablePause is how often a paused loop checks whether its replica can work again.
	unablePause = 250 * time.Millisecond
)

// able reports whether this replica may take on work. See [Config].Unable.
func (c *Coordinator) able() bool { return c.unable == nil || c.unable() == nil }

// runLoop runs l until ctx ends, or until the store has a policy that this version cannot
// read. It retries other errors with backoff.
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

// runRound does the pending work of l, and returns how long to sleep before the next round.
// Zero means until the next notification.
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
	const pause = 10 * time.Millisecond // avoids spinning while another replica does overdue work
	return min(max(due.Sub(now), pause), longestSleep), nil
}

// retryWhileUnavailable calls work, and retries it with backoff for as long as the database
// or the bus is unavailable. Either may start later than the coordinator.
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

// metrics holds the coordinator's Prometheus metrics.
type metrics struct {
	*metric.Set

	opened, decided, signed, withdrawn, equivocations, entriesRead prometheus.Counter
	votes, rejected, undecided, unsigned, failures, complaints     *prometheus.CounterVec
	approved                                                       *prometheus.CounterVec
	policyExpires                                                  prometheus.Gauge
}

// Values of the label "verdict" of the metric for complaints.
const (
	complaintTaken   = "taken"
	complaintRefused = "refused"
)

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "coordinator"}
	return &metrics{
		Set:           set,
		opened:        set.Counter("releases_opened_total", "Releases opened; each attempt counts."),
		decided:       set.Counter("decisions_total", "Decisions stored."),
		signed:        set.Counter("jobs_signed_total", "Signing jobs finished."),
		withdrawn:     set.Counter("withdrawals_total", "Withdrawals accepted."),
		equivocations: set.Counter("equivocations_total", "Proofs that an operator voted for two artifact sets. Alarm on any."),
		entriesRead:   set.Counter("log_entries_read_total", "Log entries sent to readers on the bus."),
		votes:         set.CounterVec("statements_total", "Verified rebuild statements, by what the store did with them.", "disposition"),
		rejected:      set.CounterVec("rejections_total", "Messages rejected, by code.", "code"),
		undecided:     set.CounterVec("decisions_refused_total", "Closed releases that the signer did not decide, by kind. Alarm on denied.", "kind"),
		unsigned:      set.CounterVec("signing_failures_total", "Signing jobs postponed for a retry, by kind. Alarm on denied and on a growing unavailable.", "kind"),
		complaints:    set.CounterVec("complaints_total", "Complaints of rebuilders that a decision lacks a counted statement, accepted or refused. Alarm on any.", "verdict"),
		approved:      set.CounterVec("approvals_total", "Accepted approvals of files and tags that were signed, or refused afterwards.", "result"),
		failures:      set.CounterVec("loop_failures_total", "Failed rounds of work, by loop. Alarm when growing.", "topic"),
		policyExpires: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "reprosign", Name: "policy_expires_seconds", Help: "When the newest policy expires, Unix time. Nothing is signed afterwards.",
		}),
	}
}

// Collectors returns the coordinator's metrics.
func (c *Coordinator) Collectors() []prometheus.Collector {
	return append(c.metrics.Collectors(), c.metrics.policyExpires)
}
