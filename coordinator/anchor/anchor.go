package anchor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// inFlight bounds the requests at a time. Each waits for the server's next
	// checkpoint, so this many are anchored per checkpoint.
	inFlight = 64

	// lease is longer than a decision may take.
	lease = 2 * requestTime

	// pollInterval is how long a decision waits at most whose notification got lost.
	pollInterval = time.Minute

	// While the server fails, one decision at a time is tried, after these pauses.
	firstPause = time.Second
	longPause  = 10 * time.Minute

	// A decision that itself met with a refusal is set aside for longer each time.
	firstRefusalPause   = time.Minute
	longestRefusalPause = 6 * time.Hour
)

// Store is the part of the database that an [Anchorer] needs.
type Store interface {
	coordinator.AnchorStore
	// Listen returns a channel with a message whenever there can be new logged decisions,
	// and after each connection to the database.
	Listen(ctx context.Context) (<-chan coordinator.Topic, error)
}

// Config holds the settings of an [Anchorer].
type Config struct {
	Store Store
	// URL is the address of the Rekor v2 server. Entries are sent to
	// <URL>/api/v2/log/entries.
	URL string
	// Tiles is the address of the log's checkpoint and tiles. If it is empty, they are at
	// <URL>/api/v2. They are read only if an answer of the server was lost.
	Tiles string
	// Key is the Ed25519 key that signs the log's checkpoints. Its name is the log's origin.
	Key attest.VerifierKey
	// Logs replaces URL, Tiles and Key. It returns all known logs, and is called each time
	// before one is used. When a log ends, the next one is used.
	Logs func() ([]Log, error)
	// Recall makes all decisions due at once that wait for another attempt. It is called at
	// the start and after a change of the log, since the new one may accept them.
	Recall func(ctx context.Context) error
	Log    *slog.Logger // can be nil
}

// Anchorer adds decisions to another log. Several can use the same store.
type Anchorer struct {
	store   Store
	server  *server // that takes entries now; nil until one is known
	logs    func() ([]Log, error)
	recall  func(ctx context.Context) error
	baseLog *slog.Logger
	log     *slog.Logger // names the server's log
	metrics *metrics
}

// New returns an anchorer. It does not connect to the server yet.
func New(c Config) (*Anchorer, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Recall == nil {
		c.Recall = func(context.Context) error { return nil }
	}
	a := &Anchorer{store: c.Store, logs: c.Logs, recall: c.Recall, baseLog: c.Log, log: c.Log, metrics: newMetrics()}
	if c.Logs != nil {
		if _, err := c.Logs(); err != nil {
			return nil, fmt.Errorf("configuring the anchor: %w", err)
		}
		return a, nil // none of them need take entries yet
	}
	s, err := newServer(c.URL, c.Tiles, c.Key)
	if err != nil {
		return nil, fmt.Errorf("configuring the anchor: %w", err)
	}
	a.setServer(s)
	return a, nil
}

func (a *Anchorer) setServer(s *server) {
	if a.server != nil {
		a.server.http.CloseIdleConnections()
	}
	a.server, a.log = s, a.baseLog.With(slog.String("anchor", s.key.Name()))
}

// selectLog finds the log that takes entries now, and reports whether it is another one.
func (a *Anchorer) selectLog() (changed bool, err error) {
	if a.logs == nil {
		return false, nil
	}
	logs, err := a.logs()
	if err != nil {
		return false, err
	}
	l, err := current(logs, time.Now())
	if err != nil {
		return false, err
	}
	if a.server != nil && a.server.base == l.URL && a.server.key.String() == l.Key.String() {
		return false, nil
	}
	next, err := newServer(l.URL, "", l.Key)
	if err != nil {
		return false, err
	}
	a.setServer(next)
	return true, nil
}

// Collectors returns the metrics of anchoring.
func (a *Anchorer) Collectors() []prometheus.Collector { return a.metrics.Collectors() }

// Run anchors each decision after it was logged, until ctx ends. If an attempt fails, Run logs
// the reason and tries again later.
func (a *Anchorer) Run(ctx context.Context) error {
	defer func() {
		if a.server != nil {
			a.server.http.CloseIdleConnections()
		}
	}()
	topics, err := a.store.Listen(ctx)
	if err != nil {
		return fmt.Errorf("listening for decisions to anchor: %w", err)
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	pauses := retry.Pauses{First: firstPause, Longest: longPause}
	var due time.Time // of the next try; zero while all is well
	recall := true
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case topic, open := <-topics:
			if !open {
				topics = nil // closed because ctx ends
			}
			// Signing jobs open when decisions become logged.
			if !open || topic != coordinator.TopicSign {
				continue
			}
		case <-timer.C:
		}
		changed, err := a.selectLog()
		if err != nil {
			a.log.WarnContext(ctx, "no log accepts anchors, retrying later", slog.Any("reason", err))
		}
		if a.server == nil {
			timer.Reset(pollInterval)
			continue
		}
		if changed {
			a.log.InfoContext(ctx, "anchoring decisions in this log from now on")
			pauses.Reset()
			due, recall = time.Time{}, true
		}
		// While the server fails, more decisions are no reason to ask it sooner.
		if wait := time.Until(due); wait > 0 {
			timer.Reset(min(wait, pollInterval)) // there may be another log by then
			continue
		}
		if recall {
			if err := a.recall(ctx); err != nil {
				a.log.WarnContext(ctx, "rescheduling refused anchors failed", slog.Any("reason", err))
			} else {
				recall = false
			}
		}
		limit := inFlight
		if !due.IsZero() {
			limit = 1
		}
		switch err := a.drain(ctx, limit); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			pause := pauses.Next()
			a.log.WarnContext(ctx, "anchoring interrupted", slog.Duration("pause", pause), slog.Any("reason", err))
			due = time.Now().Add(pause)
			timer.Reset(min(pause, pollInterval))
		default:
			pauses.Reset()
			due = time.Time{}
			timer.Reset(pollInterval)
		}
	}
}

// drain anchors all decisions that wait, at first limit at a time. It ends at
// the first round in which one failed.
func (a *Anchorer) drain(ctx context.Context, limit int) error {
	defer a.updateWaitingGauge(ctx)
	for {
		batch, err := a.store.ClaimAnchors(ctx, limit, lease)
		if err != nil || len(batch) == 0 {
			return err
		}
		errs := make([]error, len(batch))
		var round sync.WaitGroup
		for i, u := range batch {
			round.Go(func() { errs[i] = a.anchor(ctx, u) })
		}
		round.Wait()
		for _, err := range errs {
			if err != nil {
				return err // one of many that are alike
			}
		}
		limit = inFlight
	}
}

// anchor brings one decision into the log, or puts it back with the reason.
func (a *Anchorer) anchor(ctx context.Context, u coordinator.Unanchored) error {
	made, err := a.prove(ctx, u)
	if err == nil {
		err = a.store.Anchored(ctx, made)
	}
	if err == nil {
		a.metrics.anchored.Inc()
		a.log.InfoContext(ctx, "decision anchored", slog.Any("release", u.Release), slog.Int64("index", made.Index))
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err() // the lease ends by itself
	}
	err = fmt.Errorf("anchoring the decision on release %s: %w", u.Release.Short(), err)
	pause := retry.Backoff(firstRefusalPause, longestRefusalPause, u.Attempts-1)
	switch {
	case errors.Is(err, errUntrusted):
		a.metrics.failures.WithLabelValues("untrusted").Inc()
		a.log.ErrorContext(ctx, "answer of the anchor's server does not prove the entry", slog.Any("release", u.Release), slog.Any("reason", err))
	case errors.Is(err, errUnavailable), errors.Is(err, coordinator.ErrUnavailable):
		pause = 0 // an outage is not the decision's fault: it goes first when that is over
		a.metrics.failures.WithLabelValues("unavailable").Inc()
	default:
		a.metrics.failures.WithLabelValues("refused").Inc()
	}
	return errors.Join(err, a.store.RetryAnchor(ctx, u.Release, err.Error(), pause))
}

// prove returns a decision's anchor, verified.
func (a *Anchorer) prove(ctx context.Context, u coordinator.Unanchored) (coordinator.Anchor, error) {
	statement, err := statementKey(u.Decision, u.Leaf)
	if err != nil {
		return coordinator.Anchor{}, err
	}
	proof, err := a.server.prove(ctx, u.Decision, statement, u.Leaf)
	if err != nil {
		return coordinator.Anchor{}, err
	}
	bundle, err := evidence.NewSigstore(u.Decision, statement, a.server.key, proof)
	if err != nil {
		return coordinator.Anchor{}, err
	}
	encoded, err := bundle.Encode()
	if err != nil {
		return coordinator.Anchor{}, err
	}
	return coordinator.Anchor{Release: u.Release, Log: a.server.key.Name(), Index: proof.Index, Bundle: encoded}, nil
}

func (a *Anchorer) updateWaitingGauge(ctx context.Context) {
	n, err := a.store.AnchorsWaiting(ctx)
	if err == nil {
		a.metrics.waiting.Set(float64(n))
	}
}
