package anchor

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/service/metric"
)

const (
	// inFlight limits the concurrent requests. The external log's server replies only
	// when it publishes its next checkpoint (signed tree head), so this also limits the
	// decisions that are anchored per checkpoint.
	inFlight = 64

	// lease is how long a claimed decision is reserved for this anchorer. It is longer than
	// anchoring one decision may take.
	lease = 2 * requestTime

	// pollInterval is how often the store is polled, in case a notification was lost.
	pollInterval = time.Minute

	// firstPause and longPause are the limits of the backoff after a failed round. The next
	// round then begins with a single decision.
	firstPause = time.Second
	longPause  = 10 * time.Minute

	// These are the limits of the backoff for a single decision that failed for a reason
	// other than an outage.
	firstRefusalPause   = time.Minute
	longestRefusalPause = 6 * time.Hour
)

// Store is the outbox of decisions to add to an external log. No decision or signature
// waits for it. Its methods may be called from several replicas at once.
type Store interface {
	// ClaimAnchors leases up to limit release decisions that are in the published log and
	// have no anchor, starting with those that have been due the longest. It skips
	// decisions whose release never became [bus.StateLogged]. The leases need no fencing: if two
	// replicas anchor the same decision, they find the same entry, or the first stored
	// anchor wins.
	ClaimAnchors(ctx context.Context, limit int, lease time.Duration) ([]coordinator.Unanchored, error)
	// Anchored stores a, unless the decision already has an anchor.
	Anchored(ctx context.Context, a coordinator.Anchor) error
	// RetryAnchor records the reason for a failed attempt, and lets the release's decision
	// be claimed again after pause.
	RetryAnchor(ctx context.Context, release attest.Digest, reason string, pause time.Duration) error
	// AnchorsWaiting returns the number of decisions without an anchor, among those that
	// ClaimAnchors has found in the log so far.
	AnchorsWaiting(ctx context.Context) (int, error)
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
	// <URL>/api/v2. They are read only if the server already has an entry, for example
	// because its first response was lost.
	Tiles string
	// Key is the Ed25519 key that signs the log's checkpoints. Its name is the log's origin.
	Key attest.VerifierKey
	// Logs, if not nil, is used instead of URL, Tiles and Key. It returns all known logs.
	// It is called before each round, so that the anchorer switches to the next log when
	// one ends.
	Logs func() ([]Log, error)
	// Recall, if not nil, makes all decisions that wait for a retry due immediately. It is
	// called at the start and after a switch to another log, which may accept them.
	Recall func(ctx context.Context) error
	Log    *slog.Logger // can be nil
}

// Anchorer adds the logged decisions about releases to an external transparency log. For
// each it stores an anchor, the proof that the external log includes the decision. Several
// anchorers can use the same store.
type Anchorer struct {
	store   Store
	server  *server // the server in use; nil until a log is selected
	logs    func() ([]Log, error)
	recall  func(ctx context.Context) error
	baseLog *slog.Logger
	log     *slog.Logger // baseLog with the name of the server's log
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
		return a, nil // Run selects a log; none has to be open yet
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

// selectLog switches to the log that currently accepts entries, and reports whether that
// was a change. It does nothing without [Config].Logs.
func (a *Anchorer) selectLog() (changed bool, err error) {
	if a.logs == nil {
		return false, nil
	}
	logs, err := a.logs()
	if err != nil {
		return false, err
	}
	l, err := currentLog(logs, time.Now())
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

// Run anchors decisions as they are logged, until ctx ends. It works in rounds, which a
// notification from the store or a timer starts. A round anchors all decisions that are
// due.
//
// If a round fails, Run logs the reason and backs off. The next round first probes the
// server with a single decision. A switch to another external log ends the backoff.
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
	var backoffEnd time.Time // the end of the backoff; zero if the last round succeeded
	needsRecall := true      // [Config].Recall has not succeeded since the start or the last switch
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case topic, open := <-topics:
			if !open {
				topics = nil // closed because ctx ends
			}
			// The store sends TopicSign when decisions were logged, among other occasions.
			if !open || topic != coordinator.TopicSign {
				continue
			}
		case <-timer.C:
		}
		// If no log can be selected, keep using the previous one, if there is one.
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
			backoffEnd, needsRecall = time.Time{}, true
		}
		// New decisions do not shorten the backoff while the server fails.
		if wait := time.Until(backoffEnd); wait > 0 {
			timer.Reset(min(wait, pollInterval)) // wake up earlier to check for a new log
			continue
		}
		if needsRecall {
			if err := a.recall(ctx); err != nil {
				a.log.WarnContext(ctx, "rescheduling refused anchors failed", slog.Any("reason", err))
			} else {
				needsRecall = false
			}
		}
		limit := inFlight
		// After a failure, probe the server with a single decision.
		if !backoffEnd.IsZero() {
			limit = 1
		}
		switch err := a.drain(ctx, limit); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			pause := pauses.Next()
			a.log.WarnContext(ctx, "anchoring interrupted", slog.Duration("pause", pause), slog.Any("reason", err))
			backoffEnd = time.Now().Add(pause)
			timer.Reset(min(pause, pollInterval))
		default:
			pauses.Reset()
			backoffEnd = time.Time{}
			timer.Reset(pollInterval)
		}
	}
}

// drain anchors the decisions that are due in concurrent batches, until none is left. The
// first batch has up to limit decisions, and later ones up to inFlight. It stops after the
// first batch with an error.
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
				return err // the other errors are probably the same
			}
		}
		limit = inFlight
	}
}

// anchor adds the decision u to the external log, and stores its anchor. On failure it
// records the reason and schedules a retry, unless ctx has ended.
func (a *Anchorer) anchor(ctx context.Context, u coordinator.Unanchored) error {
	anchor, err := a.prove(ctx, u)
	if err == nil {
		err = a.store.Anchored(ctx, anchor)
	}
	if err == nil {
		a.metrics.anchored.Inc()
		a.log.InfoContext(ctx, "decision anchored", slog.Any("release", u.Release), slog.Int64("index", anchor.Index))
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
		pause = 0 // an outage is not this decision's fault, so it needs no backoff of its own
		a.metrics.failures.WithLabelValues("unavailable").Inc()
	default:
		a.metrics.failures.WithLabelValues("refused").Inc()
	}
	return errors.Join(err, a.store.RetryAnchor(ctx, u.Release, err.Error(), pause))
}

// prove submits the decision u to the server, and returns the anchor with the verified
// proof.
func (a *Anchorer) prove(ctx context.Context, u coordinator.Unanchored) (coordinator.Anchor, error) {
	signerKey, err := statementKey(u.Decision, u.Leaf)
	if err != nil {
		return coordinator.Anchor{}, err
	}
	proof, err := a.server.prove(ctx, u.Decision, signerKey, u.Leaf)
	if err != nil {
		return coordinator.Anchor{}, err
	}
	bundle, err := evidence.NewSigstore(u.Decision, signerKey, a.server.key, proof)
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

// Log is a log of a Rekor v2 server. Public logs accept entries for some months. Then a new
// log with another address and key follows.
type Log struct {
	URL   string             // entries are sent to <URL>/api/v2/log/entries
	Key   attest.VerifierKey // Ed25519; its name is the log's origin
	Start time.Time          // the log accepts entries from then on
	End   time.Time          // the log accepts no entries from then on; zero if not known
}

// trustedRoot holds the needed fields of a Sigstore trusted root. Other fields are ignored.
type trustedRoot struct {
	Logs []struct {
		BaseURL   string `json:"baseUrl"`
		PublicKey struct {
			KeyDetails string `json:"keyDetails"`
			RawBytes   []byte `json:"rawBytes"`
			ValidFor   struct {
				Start time.Time `json:"start"`
				End   time.Time `json:"end"`
			} `json:"validFor"`
		} `json:"publicKey"`
	} `json:"tlogs"`
}

// ParseTrustedRoot returns the Rekor v2 logs in a Sigstore trusted root, the JSON file that
// lists Sigstore's logs and their keys. It recognizes these logs by their Ed25519 key. A
// log's origin is the host name in its address.
func ParseTrustedRoot(data []byte) ([]Log, error) {
	var root trustedRoot
	if err := json.Unmarshal(data, &root); err != nil {
		return nil, fmt.Errorf("reading trusted root: %w", savedtext.PlainJSONError(err))
	}
	var logs []Log
	for _, l := range root.Logs {
		if l.PublicKey.KeyDetails != "PKIX_ED25519" {
			continue
		}
		u, err := url.Parse(l.BaseURL)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: %w", err)
		}
		public, err := x509.ParsePKIXPublicKey(l.PublicKey.RawBytes)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: key of log %s: %w", l.BaseURL, err)
		}
		key, err := attest.NewVerifierKey(u.Hostname(), public)
		if err != nil {
			return nil, fmt.Errorf("reading trusted root: key of log %s: %w", l.BaseURL, err)
		}
		logs = append(logs, Log{l.BaseURL, key, l.PublicKey.ValidFor.Start, l.PublicKey.ValidFor.End})
	}
	return logs, nil
}

// currentLog returns the log that accepts entries at the time now. If several do, it
// returns the one that started last.
func currentLog(logs []Log, now time.Time) (Log, error) {
	var found *Log
	for i, l := range logs {
		open := !now.Before(l.Start) && (l.End.IsZero() || now.Before(l.End))
		if open && (found == nil || l.Start.After(found.Start)) {
			found = &logs[i]
		}
	}
	if found == nil {
		return Log{}, errors.New("the trusted root has no Rekor v2 log that accepts entries now; get a newer trusted root from the log's operators")
	}
	return *found, nil
}

// metrics holds the Prometheus metrics of an [Anchorer], which adds decisions to a second
// transparency log. An anchor is that log's proof for one decision.
type metrics struct {
	*metric.Set

	anchored prometheus.Counter
	failures *prometheus.CounterVec
	waiting  prometheus.Gauge
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "anchor"}
	return &metrics{
		Set:      set,
		anchored: set.Counter("decisions_total", "Decisions added to the other log."),
		failures: set.CounterVec("failures_total", "Failed attempts, by kind. Raise an alarm if untrusted is not 0, or if unavailable or refused grows.", "kind"),
		waiting:  set.Gauge("waiting", "Logged decisions without an anchor. Raise an alarm if it does not fall."),
	}
}
