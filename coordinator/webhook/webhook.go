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
	// maxInFlight bounds the requests to one receiver at a time.
	maxInFlight = 16

	// lease is longer than they may take.
	lease = 2 * requestTimeout

	// pollInterval is how long a notice waits at most whose notification got lost.
	pollInterval = time.Minute

	// A receiver that takes nothing is left alone for longer each time, and so is a
	// notice that it does not take.
	firstPause       = time.Second
	maxReceiverPause = time.Minute
	maxNoticePause   = 10 * time.Minute
	storeErrorPause  = 5 * time.Second // of the database
)

// Store is what webhooks need of the database.
type Store interface {
	coordinator.WebhookStore
	// Listen tells when states change, and once after each (re)connection.
	Listen(ctx context.Context) (<-chan coordinator.Topic, error)
}

// Receiver is somebody who wants to hear of releases, and of approved files and tags.
type Receiver struct {
	URL string // https, or http on this machine
	// Key is an Ed25519 key that signs what is sent.
	Key attest.SigningKey
	// Suites are those that the receiver hears of; empty means all.
	Suites []string
}

// Config is what a [Sender] is made of.
type Config struct {
	Store     Store
	Receivers []Receiver
	// Public is the URL below which releases have their pages; empty means none.
	Public string
	Log    *slog.Logger // nil discards
}

// Sender tells receivers. Any number may run over one store.
type Sender struct {
	store     Store
	receivers []*receiver
	metrics   *metrics
}

// New returns a sender. It sends nothing yet.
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
	known := map[string]bool{}
	for i, r := range c.Receivers {
		out, err := newSender(r, public)
		if err != nil {
			return nil, fmt.Errorf("webhook %d: %w", i+1, err)
		}
		if known[out.endpoint] {
			return nil, fmt.Errorf("webhook %d: duplicate URL; list each URL only once", i+1)
		}
		known[out.endpoint] = true
		log := c.Log.With(slog.String("webhook", out.host), slog.String("endpoint", out.endpoint))
		s.receivers = append(s.receivers, &receiver{
			sender: out, suites: r.Suites, store: c.Store, metrics: s.metrics, log: log, wake: make(chan struct{}, 1),
		})
	}
	return s, nil
}

// Collectors returns the metrics of webhooks.
func (s *Sender) Collectors() []prometheus.Collector { return s.metrics.Collectors() }

// Run tells receivers of state changes until ctx ends. Whatever fails is logged
// and tried again.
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
			default: // it will look already
			}
		}
	}
	return ctx.Err()
}

// receiver is served apart from all others.
type receiver struct {
	*sender

	suites  []string
	store   Store
	metrics *metrics
	log     *slog.Logger
	wake    chan struct{}
	renewed time.Time // when the store last heard that there is such a receiver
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

// round delivers some of the notices that are due, and returns how long there is
// nothing to do.
func (r *receiver) round(ctx context.Context) (time.Duration, error) {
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
	// Also when ctx has ended: what was taken is not to be sent again.
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	return 0, r.store.Delivered(ending, r.endpoint, r.summarize(ctx, notices, errs, failures))
}

// summarize says what came of a round. What was cut off because ctx ended counts as not tried.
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
	if len(d.Taken) == 0 && len(d.Aside) > 0 {
		d.Failures, d.Pause = failures+1, backOff(failures, maxReceiverPause)
	}
	r.metrics.delivered.WithLabelValues(r.host).Add(float64(len(d.Taken)))
	r.metrics.failures.WithLabelValues(r.host).Add(float64(len(d.Aside)))
	return d
}

// backOff returns the pause after one more than so many failures.
func backOff(failures int, longest time.Duration) time.Duration {
	return retry.Jitter(retry.Backoff(firstPause, longest, failures))
}
