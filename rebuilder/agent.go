// Package rebuilder implements the program that an independent operator runs. It receives
// build tasks, builds them in a sandbox, and signs the digests of the outputs. An [Agent]
// is one process of a rebuilder; several agents may share one rebuilder's name and key.
//
// Call [OpenSpool] and [New] first, then [Agent.Run], or [Agent.Once] for a single run.
//
// A release that the agent builds goes through these steps, in this order, even after a
// crash:
//
//  1. The task is verified against the agent's own policy, and stored in the [Spool], the
//     agent's state directory.
//  2. The source is built in a sandbox. When every process of the build has ended, the
//     outputs are hashed.
//  3. The result is stored in the spool. Its statement is signed, deposited (stored in
//     encrypted form) at the coordinator, stored in the spool, and then published.
//  4. The coordinator responds with a signed receipt or rejection. Until then the agent
//     polls for it, and resends the statement if the coordinator does not have it.
//
// A vote is final. So is a report that the source does not build or takes too long. A fault
// of the machine (a full disk, a missing package, a crash) is not: the agent reports the
// cause and returns the task to the bus. The release is built again later, by this or
// another agent of the rebuilder. An agent gives up shortly before the release's deadline,
// or when its failed builds together have taken [Config.Timeout].
//
// A release is one attempt at a publisher's request. Once the agent knows that a release
// was withdrawn or has expired, it starts no build and reports no failure for it. If the
// request gets another attempt that needs the same build, a running build continues, and a
// stored result may be signed again for that attempt. A running build is canceled when the
// agent learns that no attempt can use it.
//
// A release that is already decided is built when no other task is waiting.
//
// An agent never publishes votes for two artifact sets of one release: a vote is stored
// before it is published, is never replaced, and its release is never built again. Agents
// that share a key rely on the coordinator for this: they publish only the statement that
// it reports as deposited first. If it accepts no deposit for the release, each agent in
// [Agent.Run] publishes its own statement.
//
// The agent also reads the evidence log. If a decision wrongly omits a statement that a
// receipt confirmed as counted, it publishes a complaint, and repeats it until it is in the
// log.
//
// A release's digests are secret until its embargo ends. After that, if its builds differ
// or failed, the coordinators can request the end of the build log, the .buildinfo, the
// outputs that differ and the published files that they differ from. The agent uploads them
// if [Config.Explainer] is set, and leaves checking the embargo to the coordinators. Even
// without an Explainer, it uploads the outputs that the coordinators request for
// publishers.
package rebuilder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/metric"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Bus is the part of the message bus that an agent uses. [bus.Conn] implements it.
type Bus interface {
	bus.Explainer

	// Tasks calls handle for each task of rebuilder, with at most slots calls running
	// concurrently, until ctx ends. It returns only after all calls have returned.
	Tasks(ctx context.Context, rebuilder string, slots int, handle func(context.Context, bus.TaskMessage)) error
	// TakeTask returns a waiting task, or nil if there is none.
	TakeTask(ctx context.Context, rebuilder string) (*bus.TaskMessage, error)
	Backlog(ctx context.Context, rebuilder string) (bus.Backlog, error)
	// Deposit keeps the agents of one rebuilder from making two final statements about a release. Each
	// agent deposits its statement with the coordinator before it publishes anything, and all agents use
	// the statement that was deposited first.
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
	PublishVote(ctx context.Context, rebuilder string, votes ...bus.EncodedVote) error
	// Receipts calls handle for each receipt or rejection for rebuilder, until ctx ends.
	Receipts(ctx context.Context, rebuilder string, handle func(*attest.Envelope) error) error
	AskReceipts(ctx context.Context, rebuilder string, r bus.ReceiptsRequest) (bus.ReceiptsReply, error)
	Policies(ctx context.Context, r bus.PolicyRequest) (bus.PolicyReply, error)
	ReadLog(ctx context.Context, q bus.LogRequest) (bus.LogReply, error)
	Complain(ctx context.Context, rebuilder string, q bus.ComplainRequest) (bus.ComplainReply, error)
	Status(ctx context.Context, q bus.StatusRequest) (bus.StatusReply, error)
	// RequestedReleases returns the releases whose outputs a publisher waits for.
	RequestedReleases(ctx context.Context) ([]attest.Digest, error)
	// Schedule tells the coordinator when a scheduled agent will run again.
	Schedule(ctx context.Context, rebuilder string, next time.Duration) error
	// Health requests the coordinator's health. The agent calls it only because the request
	// can carry a checkpoint of the log to the coordinator.
	Health(ctx context.Context, q bus.HealthRequest) (bus.Health, error)
}

var _ Bus = (*bus.Conn)(nil)

// MaxSlots is the maximum number of concurrent builds of one agent.
const MaxSlots = 256

// Config configures an [Agent].
type Config struct {
	// Name is the rebuilder's name in the policy; several agents may share it.
	Name string
	Key  attest.SigningKey
	// Trust is the chain of policies that contains the pinned policy, which the operator
	// configured as trusted. The agent adds later policies to it.
	Trust *policy.Chain
	Bus   Bus
	Spool *Spool
	// Sandbox isolates the builds. Slots is the number of concurrent builds, from 1 to
	// MaxSlots.
	Sandbox  *sandbox.Sandbox
	Slots    int
	Backends []backend.Backend
	// Roots creates build environments. If it is nil, recipes that need one are not built.
	Roots *roots.Store
	// Timeout limits one build, in addition to the release's deadline. Zero means the
	// sandbox's default.
	Timeout time.Duration
	// Drain is how long running builds may continue after the context of [Agent.Run] has
	// ended. Builds that are still running then are canceled, and built again later.
	Drain time.Duration
	// Patience is the longest pause between two requests for policies and missing receipts,
	// and the interval at which complaints are repeated. In [Agent.Once], it also limits
	// waits, such as for a receipt. Zero means DefaultPatience.
	Patience time.Duration
	// Retry is how long the agent waits after a fault of its machine before it
	// tries to build the release again. It doubles each time, up to half an
	// hour. Zero means DefaultRetry.
	Retry time.Duration
	// Keep is the size, in bytes, to which the agent periodically shrinks the outputs,
	// evidence and logs of finished builds in the spool. Zero means DefaultKeep.
	Keep int64
	// Explainer receives the logs and outputs of builds that differ or failed, so that
	// everybody can see why. If it is nil, the agent does not upload them for that purpose.
	// It still uploads outputs for publishers.
	Explainer bus.Explainer
	// ExplainPause is the interval at which the agent polls for the files that the
	// coordinators want. Zero means DefaultExplainPause.
	ExplainPause time.Duration
	// Version is the program's version, which heartbeats publish.
	Version string
	// Directories are further directories that builds write to. Heartbeats publish the free
	// space of the fullest disk that holds the spool or one of them.
	Directories []string
	Log         *slog.Logger // if nil, nothing is logged
}

// DefaultPatience is the default for [Config.Patience].
const DefaultPatience = 30 * time.Second

// DefaultExplainPause is the default for [Config.ExplainPause].
const DefaultExplainPause = 10 * time.Minute

// Intervals and retry delays of the agent's background loops.
const (
	cleanPause = time.Hour
	// firstPause and longPause are the initial and the longest delay of a retry.
	firstPause = time.Second
	// reservedPause postpones a task while this agent already works on its request.
	reservedPause = 5 * time.Second
	longPause     = 30 * time.Second
	// extendPause is the interval at which the agent tells the bus that it still works on a
	// task.
	extendPause = bus.AckWait / 6
)

// Agent is one process of a rebuilder.
type Agent struct {
	Config

	backends map[string]backend.Backend
	metrics  *metrics
	// resubscribe is the initial backoff state. Each retry loop works on its own copy.
	resubscribe retry.Pauses
	statusPause time.Duration // shorter in tests

	mu   sync.Mutex
	busy map[attest.Digest]*reservation // the requests that the agent works on, by digest

	busyChanged chan struct{} // signals a change of busy

	// late holds the decided releases that are still to be built.
	late lateTasks

	freeing     sync.Mutex   // held while the agent frees disk space
	deletions   atomic.Int64 // how often it has deleted files to free space
	cachesInUse sync.RWMutex // each running build holds it for reading

	// halted is set once the admins have signed a policy that this program cannot read.
	halted halt
	// urgent records since when each urgent release has been waiting.
	urgent urgency

	complaintMu       sync.Mutex    // prevents signing the same complaint twice
	complaintReady    chan struct{} // signals that there is a complaint to deliver
	complaintNeedsKey atomic.Bool   // a complaint is unsigned because the key is unavailable

	decisionLogged chan struct{} // signals a logged decision about a release that has a statement in the spool
	downloads      downloads     // limits the downloads of published files
}

// New returns an agent, which is idle until [Agent.Run] or [Agent.Once] is called. It adds
// the policies that are stored in the spool to c.Trust.
func New(c Config) (*Agent, error) {
	switch {
	case c.Key.Name() != c.Name:
		return nil, fmt.Errorf("the attestation key belongs to %q, but the rebuilder's name is %q", c.Key.Name(), c.Name)
	case c.Slots < 1 || c.Slots > MaxSlots:
		return nil, fmt.Errorf("%d slots, expected 1 to %d", c.Slots, MaxSlots)
	case c.Timeout < 0 || c.Drain < 0 || c.Patience < 0 || c.Retry < 0 || c.ExplainPause < 0:
		return nil, errors.New("Timeout, Drain, Patience, Retry and ExplainPause must not be negative")
	case len(c.Backends) == 0:
		return nil, errors.New("no back-end is configured")
	}
	recallErr := c.Spool.Recall(c.Trust)
	if recallErr != nil && !errors.Is(recallErr, policy.ErrUnreadable) {
		return nil, recallErr
	}
	c.Timeout = cmp.Or(c.Timeout, sandbox.DefaultTimeout)
	c.Patience = cmp.Or(c.Patience, DefaultPatience)
	c.Retry = cmp.Or(c.Retry, DefaultRetry)
	c.Keep, c.ExplainPause = cmp.Or(c.Keep, DefaultKeep), cmp.Or(c.ExplainPause, DefaultExplainPause)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	a := &Agent{
		Config: c, backends: map[string]backend.Backend{}, metrics: newMetrics(), resubscribe: retry.Pauses{First: firstPause, Longest: longPause},
		busy: map[attest.Digest]*reservation{}, busyChanged: make(chan struct{}, 1), complaintReady: make(chan struct{}, 1), decisionLogged: make(chan struct{}, 1),
		halted: halt{done: make(chan struct{})}, statusPause: statusPause,
	}
	// The spool has a policy that this program cannot read, so the agent starts halted.
	if recallErr != nil {
		a.halt(recallErr)
	}
	for _, b := range c.Backends {
		a.backends[b.Name()] = b
	}
	return a, nil
}

// Run processes tasks until ctx ends. It then accepts no more tasks, cancels the builds
// that outlast [Config.Drain] and returns their tasks to the bus. Statements without a
// receipt stay in the spool.
//
// If the agent has halted because it cannot read a policy, Run only waits for ctx to end,
// and [Agent.Ready] reports the reason.
func (a *Agent) Run(ctx context.Context) error {
	// Ready returns nil unless the agent has halted. If it halts before or during serve,
	// Run ignores the result of serve and waits below.
	if a.Ready(ctx) == nil {
		if err := a.serve(ctx); a.Ready(ctx) == nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}

// serve works until ctx ends or the agent halts.
func (a *Agent) serve(ctx context.Context) error {
	if err := a.reportInterrupted(ctx); err != nil {
		return err
	}
	if err := a.loadLateTasks(); err != nil {
		return err
	}
	// Follow up on the stored decisions that omit one of this rebuilder's statements.
	if err := a.disputeAll(); err != nil {
		return err
	}
	// Heartbeats start now. The deferred call stops them.
	defer a.startHeartbeats(ctx, a.agentName(ctx))()
	buildCtx, stop := a.drainContext(ctx)
	defer stop()
	started := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return a.keepSubscribed(ctx, "receipts", func() error { return a.Bus.Receipts(ctx, a.Name, a.handleReceipt) })
	})
	group.Go(func() error { return a.takeTasks(ctx, buildCtx) })
	group.Go(func() error { return a.untilHalted(ctx, stop) })
	group.Go(func() error { return a.resendLoop(ctx, started) })
	group.Go(func() error { return a.pendingResultsLoop(ctx) })
	group.Go(func() error {
		return a.keepSubscribed(ctx, "log", func() error { return a.watchLog(ctx) })
	})
	group.Go(func() error { return a.complaintLoop(ctx) })
	group.Go(func() error { return a.cleanLoop(ctx) })
	group.Go(func() error { return a.deliverOutputs(ctx) })
	if a.Explainer != nil {
		group.Go(func() error { return a.explainLoop(ctx) })
	}
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// drainContext returns the context for builds. It is canceled a.Drain after ctx ends, or
// when stop is called.
func (a *Agent) drainContext(ctx context.Context) (_ context.Context, stop func()) {
	buildCtx, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-ctx.Done():
		case <-buildCtx.Done():
			return
		}
		if retry.Sleep(buildCtx, a.Drain) == nil {
			abort(errDrained)
		}
	})
	return buildCtx, func() {
		abort(context.Canceled)
		watch.Wait()
	}
}

// keepSubscribed calls work again, with backoff, whenever it returns, until ctx ends. This
// restores a subscription after an outage of the bus or the coordinator. what names the
// subscription in logs and metrics.
func (a *Agent) keepSubscribed(ctx context.Context, what string, work func() error) error {
	pauses := a.resubscribe
	for {
		err := work()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		pause := pauses.Next()
		a.metrics.failures.WithLabelValues(what).Inc()
		a.Log.WarnContext(ctx, "subscription ended, retrying", slog.String("subscription", what), slog.Any("reason", err), slog.Duration("pause", pause))
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// cleanLoop cleans the spool and frees disk space every cleanPause, until ctx ends.
func (a *Agent) cleanLoop(ctx context.Context) error {
	for {
		if err := errors.Join(a.Spool.Clean(time.Now()), a.Spool.Shrink(a.Keep)); err != nil {
			a.metrics.failures.WithLabelValues("spool").Inc()
			a.Log.WarnContext(ctx, "cleaning the spool failed", slog.Any("reason", err))
		}
		a.freeSpace(ctx, nil)
		if err := retry.Sleep(ctx, cleanPause); err != nil {
			return err
		}
	}
}

// keyCheckTime limits the request for newer policies in [Agent.CheckKey].
const keyCheckTime = 5 * time.Second

// CheckKey returns an error if the newest policy lists the agent's rebuilder with a key
// other than the agent's. The agent leaves the tasks under such a policy on the bus, for an
// agent with the right key. It is not an error if the policy does not list the rebuilder.
func (a *Agent) CheckKey(ctx context.Context) error {
	if a.checkKeyIn(a.Trust.Newest()) == nil {
		return nil
	}
	// The agent's key may be in a newer policy that it has not fetched yet.
	ctx, cancel := context.WithTimeout(ctx, keyCheckTime)
	defer cancel()
	if err := a.refreshPolicies(ctx); err != nil {
		a.Log.DebugContext(ctx, "asking for newer policies failed", slog.Any("reason", err))
	}
	return a.checkKeyIn(a.Trust.Newest())
}

// checkKeyIn is like [Agent.CheckKey], but checks only p.
func (a *Agent) checkKeyIn(p *policy.Version) error {
	if r, err := p.Rebuilder(a.Name); err == nil && r.Key.String() != a.Key.VerifierKey.String() {
		return fmt.Errorf("policy %d has the key %v for rebuilder %s, but its configuration has %v; correct the setting key and restart the rebuilder",
			p.Serial, r.Key, a.Name, a.Key.VerifierKey)
	}
	return nil
}

// withKey calls sign, and retries while the key in ssh-agent is unavailable, so that a
// finished build is not lost. It gives up with a [backend.Fault] when ctx is done, when the
// release of j is withdrawn or expires, or at the time until.
func (a *Agent) withKey(ctx context.Context, j *job, until time.Time, sign func() error) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	// Copy the agent's initial backoff state.
	pauses := a.resubscribe
	for {
		err := sign()
		if !errors.Is(err, sshagent.ErrUnavailable) {
			return err
		}
		a.metrics.failures.WithLabelValues("key").Inc()
		a.Log.WarnContext(ctx, "waiting for ssh-agent to sign the outcome", slog.Any("release", j.id), slog.Any("reason", err), slog.Time("until", until))
		if retry.Sleep(ctx, pauses.Next()) != nil || a.ended(ctx, j.id) {
			return backend.Fault(attest.CauseOther, "keep the key available in ssh-agent", err)
		}
	}
}

// halt records that an agent has stopped building and signing, because the admins signed a
// policy that this program cannot read. That policy is stored in the spool, the agent's
// state directory, so the halt survives a restart.
type halt struct {
	once sync.Once
	done chan struct{} // closed once why is set
	why  error
}

// halt stops all work, until a newer version of the program is started on the spool.
func (a *Agent) halt(why error) {
	a.halted.once.Do(func() {
		a.halted.why = why
		close(a.halted.done)
		a.metrics.halted.Set(1)
		a.Log.Error("halted, nothing is built or signed", slog.Any("reason", why))
	})
}

// Ready returns nil, or the reason why the agent has halted.
func (a *Agent) Ready(context.Context) error {
	select {
	case <-a.halted.done:
		return a.halted.why
	default:
		return nil
	}
}

// untilHalted blocks until ctx ends or the agent halts. On a halt, it calls endBuilds and
// returns the reason.
func (a *Agent) untilHalted(ctx context.Context, endBuilds func()) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-a.halted.done:
		endBuilds()
		return a.halted.why
	}
}

// metrics holds the agent's Prometheus metrics.
type metrics struct {
	*metric.Set

	tasks, builds, unbuilt, faults, receipts, failures, filesUploaded *prometheus.CounterVec

	building                                            *prometheus.GaugeVec
	resent, complaints, alarms                          prometheus.Counter
	unacknowledged, unpublishedComplaints, read, halted prometheus.Gauge
	duration                                            prometheus.Observer
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "rebuilder"}
	return &metrics{
		Set:    set,
		tasks:  set.CounterVec("tasks_total", "Tasks that were not built, by result: refused, dropped or reused. Alarm on refused.", "result"),
		builds: set.CounterVec("builds_total", "Builds ended, by signed outcome.", "outcome"),
		unbuilt: set.CounterVec("builds_without_artifacts_total",
			"Builds without artifacts, by cause: source and contradiction are faults of the package, the others of this machine. The log names the packages.", "cause"),
		faults:   set.CounterVec("faults_total", "Builds that failed because of a fault of this machine, by cause. Alarm when it grows: the log says what to do.", "cause"),
		receipts: set.CounterVec("receipts_total", "Statements acknowledged by the coordinator: received or rejected. Alarm on rejected.", "kind"),
		failures: set.CounterVec("failures_total",
			"Failed operations that are retried or ignored: subscriptions, receipts, policies, the log, complaints, a key in ssh-agent, the spool, uploads of build files.", "what"),
		filesUploaded:         set.CounterVec("files_brought_total", "Files that were uploaded to the coordinators: of differing or failed builds, and for publishers.", "kind"),
		building:              set.GaugeVec("building_since_seconds", "Start time of each running build.", "release", "source", "version"),
		resent:                set.Counter("statements_resent_total", "Statements resent because no receipt arrived."),
		unacknowledged:        set.Gauge("statements_unacknowledged", "Statements in the spool without receipt. Alarm when it does not fall."),
		complaints:            set.Counter("complaints_total", "Complaints signed: a decision lacks a statement that a receipt calls counted. Alarm on any."),
		unpublishedComplaints: set.Gauge("complaints_unpublished", "Complaints in the spool that the log does not show. Alarm when it does not fall: publish them yourself."),
		alarms:                set.Counter("log_alarms_total", "Inconsistencies and invalid entries found in the log. Alarm on any."),
		read:                  set.Gauge("log_entries_read", "How far the log was read and compared with a checkpoint. Alarm when it stays behind the log's size."),
		halted:                set.Gauge("halted", "1 while the rebuilder builds and signs nothing, since the admins signed a policy that this program cannot read. Alarm on 1."),
		duration: set.Histogram("build_seconds", "Duration of builds.",
			prometheus.ExponentialBuckets(1, 3, 10)),
	}
}

// Collectors returns the agent's metrics.
func (a *Agent) Collectors() []prometheus.Collector { return a.metrics.Collectors() }
