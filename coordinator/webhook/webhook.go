package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// maxInFlight limits the concurrent requests to one receiver.
	maxInFlight = 16

	// lease is how long a coordinator has exclusive use of a receiver. It is longer than a
	// round of requests can take.
	lease = 2 * requestTimeout

	// pollInterval is how often the store is checked for notices (the messages for
	// receivers) even if the database has announced none, because an announcement can be
	// lost. It is also how often a receiver's registration is renewed.
	pollInterval = time.Minute

	// Exponential backoff starts at firstPause. It applies to a receiver that accepts no
	// notice in a round, and separately to each notice that fails.
	firstPause       = time.Second
	maxReceiverPause = time.Minute
	maxNoticePause   = 10 * time.Minute
	storeErrorPause  = 5 * time.Second // pause after a database error
)

// Store is the outbox of notices for webhook receivers. Its methods may be called from
// several replicas at once.
type Store interface {
	// KeepWebhook subscribes receiver to the notices about suites, or about all suites if
	// suites is empty. The subscription lapses after three days unless the call is
	// repeated. KeepWebhook also deletes the notices of all receivers that are older than
	// [coordinator.WebhookPatience], and returns their number.
	KeepWebhook(ctx context.Context, receiver string, suites []string) (lost int, err error)
	// ClaimNotices leases receiver, and returns up to limit notices that are due for it.
	// failures is the [coordinator.Delivery].Failures that was stored last. If it is not zero, at most
	// one notice is returned. To keep the order, ClaimNotices holds back a notice while an
	// earlier state change of the same release or approval is undelivered.
	//
	// If no notice is due, or another replica holds the lease, wait is the time until the
	// next call is worthwhile. It is zero if no notice is pending.
	ClaimNotices(ctx context.Context, receiver string, limit int, lease time.Duration) (notices []coordinator.Notice, failures int, wait time.Duration, err error)
	// Delivered deletes the accepted notices, reschedules those in d.Aside, and ends the
	// lease of receiver after d.Pause.
	Delivered(ctx context.Context, receiver string, d coordinator.Delivery) error
	// Listen returns a channel that receives a topic when states change, and after each
	// connection or reconnection.
	Listen(ctx context.Context) (<-chan coordinator.Topic, error)
}

// Receiver is an HTTP endpoint that is notified about releases, and about approved files
// and tags.
type Receiver struct {
	URL string // https, or http for a loopback address
	// Key is the Ed25519 key that signs the requests.
	Key attest.SigningKey
	// Suites restricts the notices to these suites. Empty means all suites.
	Suites []string
}

// Config holds the dependencies and settings of a [Sender].
type Config struct {
	Store     Store
	Receivers []Receiver
	// Public is the dashboard's base URL, for links in notices. If it is empty, notices
	// have no links.
	Public string
	Log    *slog.Logger // nil discards
}

// Sender delivers notices to receivers. Any number of senders may share one store.
type Sender struct {
	store     Store
	receivers []*receiver
	metrics   *metrics
}

// New validates c and returns a Sender. Nothing is sent before [Sender.Run] is called.
func New(c Config) (*Sender, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	s := &Sender{store: c.Store, metrics: newMetrics()}
	var public *url.URL
	if c.Public != "" {
		var err error
		public, err = url.Parse(c.Public)
		if err != nil || public.Host == "" || public.Scheme != "https" && public.Scheme != "http" {
			return nil, fmt.Errorf("public address %q is not of the form https://host", c.Public)
		}
	}
	endpoints := map[string]bool{}
	for i, r := range c.Receivers {
		poster, err := newSender(r, public)
		if err != nil {
			return nil, fmt.Errorf("webhook %d: %w", i+1, err)
		}
		if endpoints[poster.endpoint] {
			return nil, fmt.Errorf("webhook %d: duplicate URL; list each URL only once", i+1)
		}
		endpoints[poster.endpoint] = true
		log := c.Log.With(slog.String("webhook", poster.host), slog.String("endpoint", poster.endpoint))
		s.receivers = append(s.receivers, &receiver{
			sender: poster, suites: r.Suites, store: c.Store, metrics: s.metrics, log: log, wake: make(chan struct{}, 1),
		})
	}
	return s, nil
}

// Collectors returns the metrics of webhooks.
func (s *Sender) Collectors() []prometheus.Collector { return s.metrics.Collectors() }

// Run delivers notices until ctx ends. It logs failed deliveries and retries them.
func (s *Sender) Run(ctx context.Context) error {
	topics, err := s.store.Listen(ctx)
	if err != nil {
		return fmt.Errorf("listening for state changes: %w", err)
	}
	var all sync.WaitGroup
	defer all.Wait()
	for _, r := range s.receivers {
		r.log.InfoContext(ctx, "sending state changes to a webhook", slog.String("public_key", r.verifier))
		all.Go(func() { r.run(ctx) })
	}
	for topic := range topics {
		if topic != coordinator.TopicEvents && topic != coordinator.TopicApproval {
			continue
		}
		for _, r := range s.receivers {
			select {
			case r.wake <- struct{}{}:
			default: // a wake-up is already pending
			}
		}
	}
	return ctx.Err()
}

// receiver is the delivery loop for one [Receiver]. Each runs in its own goroutine, and
// posts the notices with its embedded [sender].
type receiver struct {
	*sender

	suites  []string
	store   Store
	metrics *metrics
	log     *slog.Logger
	wake    chan struct{}
	renewed time.Time // when the registration was last renewed in the store
}

func (r *receiver) run(ctx context.Context) {
	defer r.http.CloseIdleConnections()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-timer.C:
		}
		wait, err := r.round(ctx)
		if err != nil && ctx.Err() == nil {
			r.log.WarnContext(ctx, "webhook delivery interrupted", slog.Any("reason", err))
			wait = storeErrorPause
		}
		timer.Reset(wait)
	}
}

// round delivers one batch of due notices, and returns how long to wait before the next
// round.
func (r *receiver) round(ctx context.Context) (time.Duration, error) {
	// KeepWebhook renews the registration. It also deletes the notices that are too old,
	// those of other receivers included, and returns their number.
	if time.Since(r.renewed) >= pollInterval {
		lost, err := r.store.KeepWebhook(ctx, r.endpoint, r.suites)
		if err != nil {
			return 0, err
		}
		if lost > 0 {
			r.metrics.lost.Add(float64(lost))
			r.log.ErrorContext(ctx, "webhook notifications dropped, not delivered in time", slog.Int("notices", lost))
		}
		r.renewed = time.Now()
	}

	// ClaimNotices leases the receiver until Delivered is called. If it returns no
	// notices, wait is the time until the next call is worthwhile, or 0 if no notice is
	// pending.
	notices, failures, wait, err := r.store.ClaimNotices(ctx, r.endpoint, maxInFlight, lease)
	if err != nil {
		return 0, err
	}
	if len(notices) == 0 {
		if wait <= 0 {
			wait = pollInterval
		}
		return min(wait, pollInterval), nil
	}
	errs := make([]error, len(notices))
	var all sync.WaitGroup
	for i, n := range notices {
		all.Go(func() { errs[i] = r.send(ctx, n) })
	}
	all.Wait()
	// Store the outcome even if ctx has ended, so that accepted notices are not sent again.
	storeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	return 0, r.store.Delivered(storeCtx, r.endpoint, r.summarize(ctx, notices, errs, failures))
}

// summarize converts errs, the result of sending each of notices, into the outcome of a
// round, and records it in the log and the metrics. In the result, Taken lists the accepted
// notices, and Aside the failed ones with their retry delays. failures is the number of
// consecutive failed rounds before this one. A request that was canceled because ctx ended
// does not count as an attempt.
func (r *receiver) summarize(ctx context.Context, notices []coordinator.Notice, errs []error, failures int) coordinator.Delivery {
	d := coordinator.Delivery{Aside: map[int64]time.Duration{}}
	for i, n := range notices {
		switch {
		case errs[i] == nil:
			d.Taken = append(d.Taken, n.Sequence)
		case !errors.Is(errs[i], context.Canceled) || ctx.Err() == nil:
			d.Aside[n.Sequence] = backOff(n.Attempts, maxNoticePause)
			r.log.WarnContext(ctx, "webhook delivery failed, retrying", subjectOf(n), slog.Any("state", n.State), slog.Any("reason", errs[i]))
		}
	}
	// A round fails if the receiver has accepted nothing. The store then keeps the lease
	// for d.Pause, which delays the next round.
	if len(d.Taken) == 0 && len(d.Aside) > 0 {
		d.Failures, d.Pause = failures+1, backOff(failures, maxReceiverPause)
	}
	r.metrics.delivered.WithLabelValues(r.host).Add(float64(len(d.Taken)))
	r.metrics.failures.WithLabelValues(r.host).Add(float64(len(d.Aside)))
	return d
}

// backOff returns the pause after a failure, given the number of earlier failures.
func backOff(failures int, longest time.Duration) time.Duration {
	return retry.Jitter(retry.Backoff(firstPause, longest, failures))
}
