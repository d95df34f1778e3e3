package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/metric"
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

// Limits of a request.
const (
	requestTimeout  = 15 * time.Second
	connectTimeout  = 5 * time.Second
	idleTimeout     = time.Minute
	maxHeader       = 16 << 10
	maxResponseBody = 4 << 10 // bytes that are read and discarded, so that the connection can be reused
)

// sender posts notices, the JSON messages about events, to one URL. It signs them according
// to the Standard Webhooks specification.
type sender struct {
	http     *http.Client
	url      string
	host     string // the only part of the URL that is logged; the rest may contain a secret
	endpoint string // hash of the URL; identifies the receiver in signatures and in the database
	key      attest.SigningKey
	verifier string   // the public key, in the format of the Standard Webhooks libraries
	public   *url.URL // the dashboard's base URL; nil if there is none
}

func newSender(r Receiver, public *url.URL) (*sender, error) {
	u, err := checkURL(r.URL)
	if err != nil {
		return nil, err
	}
	verifier, ok := r.Key.Public().(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("its key is not an Ed25519 key; create one with `openssl genpkey -algorithm ed25519`")
	}
	const idBytes = 8
	id := sha256.Sum256([]byte(r.URL))
	return &sender{
		// The client follows no redirects, so only the configured receiver can accept a
		// notice.
		http: httpclient.New(httpclient.Options{
			Proxy: true, DialTimeout: connectTimeout, HandshakeTimeout: connectTimeout, Timeout: requestTimeout, IdleTimeout: idleTimeout,
			MaxConns: maxInFlight, MaxHeader: maxHeader,
		}),
		url: r.URL, host: u.Host, endpoint: hex.EncodeToString(id[:idBytes]), public: public,
		key: r.Key, verifier: "whpk_" + base64.StdEncoding.EncodeToString(verifier),
	}, nil
}

// checkURL parses and validates a receiver's URL. It allows plain http only for a loopback
// address. Notices are public, but without TLS anybody on the network path could suppress
// them.
func checkURL(s string) (*url.URL, error) {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return nil, errors.New("its URL is not of the form https://host/path")
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !httpclient.IsLoopback(u)) {
		return nil, fmt.Errorf("its URL, at %s, must begin with https://; http is for addresses of this machine", u.Host)
	}
	return u, nil
}

// send posts one notice. It returns nil if the receiver responds with a 2xx status.
func (s *sender) send(ctx context.Context, n coordinator.Notice) error {
	about, b := s.bodyOf(n)
	data, err := json.Marshal(b, json.Deterministic(true))
	if err != nil {
		return err
	}
	// The id is the same in every attempt, so that receivers can detect duplicates.
	id := fmt.Sprintf("%v-%d", about, n.Sequence)
	at := strconv.FormatInt(time.Now().Unix(), 10)
	signatures, err := s.sign(id, at, data)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(data))
	if err != nil {
		return errors.New("its URL is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "reprosign")
	request.Header.Set("Webhook-Id", id)
	request.Header.Set("Webhook-Timestamp", at)
	request.Header.Set("Webhook-Signature", signatures)
	response, err := s.http.Do(request)
	if err != nil {
		return httpclient.WithoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBody) // only the status matters
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return nil
}

// sign returns the value of the header Webhook-Signature. It contains both asymmetric
// schemes of Standard Webhooks: v1a from specification 1.0.0, and v2a, which is bound to
// the endpoint and which newer libraries verify.
func (s *sender) sign(id, at string, data []byte) (string, error) {
	content := append([]byte(id+"."+at+"."), data...)
	first, err := s.key.Sign(content)
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(append([]byte(s.endpoint+"."), content...))
	second, err := s.key.Sign(digest[:])
	if err != nil {
		return "", err
	}
	encode := base64.StdEncoding.EncodeToString
	return "v1a," + encode(first) + " v2a," + encode(second), nil
}

// Values of the JSON member "schema", one for each kind of notice. A notice is the message
// that is posted to a webhook receiver.
const (
	releaseSchema  = "reprosign.notice.v1"
	approvedSchema = "reprosign.approved-notice.v1"
	dissentSchema  = "reprosign.dissent-notice.v1"
)

// releaseBody is the JSON body of a notice about a release.
type releaseBody struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Reason       string        `json:"reason,omitzero"`
	Diagnosis    bus.Diagnosis `json:"diagnosis,omitzero"`
	At           attest.Time   `json:"at"`
	Insecure     bool          `json:"insecure,omitzero"`
	Link         string        `json:"link,omitzero"`
}

// approvedBody is the JSON body of a notice about a file or tag that people have approved
// for signing without a rebuild. It has no member "state", so that a receiver that ignores
// the schema does not mistake it for a signed release.
type approvedBody struct {
	Schema   string              `json:"schema"`
	Approval attest.Digest       `json:"approval"`
	Suite    string              `json:"suite"`
	Kind     attest.ApprovedKind `json:"kind"`
	Name     string              `json:"name"`
	Source   string              `json:"source,omitzero"`
	SHA256   attest.Digest       `json:"sha256"`
	Result   bus.State           `json:"result"`
	Reason   string              `json:"reason,omitzero"`
	At       attest.Time         `json:"at"`
	Insecure bool                `json:"insecure,omitzero"`
	Link     string              `json:"link,omitzero"`
}

// dissentBody is the JSON body of a notice about dissent: a vote for other files than the
// agreed ones that did not stop the release. It has no member "state", so that a receiver
// that ignores the schema does not mistake it for a change of the release's state.
type dissentBody struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Rebuilder    string        `json:"rebuilder"`
	Operator     string        `json:"operator"`
	At           attest.Time   `json:"at"`
	Insecure     bool          `json:"insecure,omitzero"`
	Link         string        `json:"link,omitzero"`
}

// bodyOf returns the id of the release or the approval, and the body of the notice.
func (s *sender) bodyOf(n coordinator.Notice) (about attest.Digest, body any) {
	if a := n.Approved; a != nil {
		return a.Approval, approvedBody{
			Schema: approvedSchema, Approval: a.Approval, Suite: n.Suite, Kind: a.Kind, Name: a.Name, Source: n.Source, SHA256: a.SHA256,
			Result: n.State, Reason: n.Reason, At: n.At, Insecure: n.Insecure, Link: s.link("approvals", a.Approval),
		}
	}
	if d := n.Dissent; d != nil {
		return n.Release, dissentBody{
			Schema: dissentSchema, Release: n.Release, Suite: n.Suite, Source: n.Source, Version: n.Version, Architecture: n.Architecture,
			Rebuilder: d.Rebuilder, Operator: d.Operator, At: n.At, Insecure: n.Insecure, Link: s.link("releases", n.Release),
		}
	}
	return n.Release, releaseBody{
		Schema: releaseSchema, Release: n.Release, Suite: n.Suite, Source: n.Source, Version: n.Version, Architecture: n.Architecture,
		State: n.State, Reason: n.Reason, Diagnosis: n.Diagnosis, At: n.At, Insecure: n.Insecure, Link: s.link("releases", n.Release),
	}
}

// link returns the URL of the dashboard's page section/id, or "" if no dashboard is
// configured.
func (s *sender) link(section string, id attest.Digest) string {
	if s.public == nil {
		return ""
	}
	return s.public.JoinPath(section, id.String()).String()
}

// subjectOf returns a log attribute for the release or approval that n is about.
func subjectOf(n coordinator.Notice) slog.Attr {
	if n.Approved != nil {
		return slog.Any("approval", n.Approved.Approval)
	}
	return slog.Any("release", n.Release)
}

// metrics holds the Prometheus metrics of webhooks. delivered and failures are labeled with
// the receiver's host.
type metrics struct {
	*metric.Set

	delivered *prometheus.CounterVec
	failures  *prometheus.CounterVec
	lost      prometheus.Counter
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "webhook"}
	return &metrics{
		Set:       set,
		delivered: set.CounterVec("delivered_total", "Webhook notifications delivered.", "host"),
		failures:  set.CounterVec("failures_total", "Failed deliveries of webhook notifications; each is retried. Alarm when it keeps growing.", "host"),
		lost:      set.Counter("lost_total", "Webhook notifications dropped after three days of retries. Alarm on any."),
	}
}
