package bus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/sshagent"
)

const (
	// connectTimeout bounds one attempt to connect, with its handshakes.
	connectTimeout = 5 * time.Second
	// failoverTimeout replaces connectTimeout if there are other addresses to try.
	failoverTimeout = 3 * time.Second
	// admissionWait is the pause between attempts while the server does not know the
	// party's key.
	admissionWait = 2 * time.Second
	// reconnectWait is the pause between attempts after a connection was lost;
	// NATS adds jitter.
	reconnectWait = 500 * time.Millisecond
	// publishTimeout bounds the wait for JetStream's acknowledgement.
	publishTimeout = 10 * time.Second
	// closeTimeout limits the wait for flushing the connection or draining a subscription.
	closeTimeout = 2 * time.Second
	// maxAsync bounds the unacknowledged messages of one batch that is published to
	// JetStream.
	maxAsync = 256
)

// ErrNotAdded says that the bus does not know a party's key.
var ErrNotAdded = nats.ErrAuthorization

// NotAddedYet is a phrase in the error message of a party that waits because of
// [ErrNotAdded]. Other processes see only the text of that party's health checks, and
// recognize the wait by this phrase.
const NotAddedYet = "is not added yet"

var errNotConnected = errors.New("not connected")

// Config contains the address of the bus and the identity of the connecting party.
type Config struct {
	URL      string // nats://, tls://, ws:// or wss://, several separated by commas; no secrets in it
	CAFile   string // PEM roots for TLS; empty means the system's
	SeedFile string // the file with the party's private NATS key (nkey seed); see LoadSeed
	Identity Identity
	Logger   *slog.Logger // nil discards
	Once     bool         // fail at once if the server is unreachable

	// Patience is how long a request is retried after temporary failures, such as those
	// just after a restart of the server. If it is 0, requests are not retried; see also
	// [Conn.RepeatUntil].
	Patience time.Duration
	// Waiting, if not nil, is called with the reason why a request is retried, or why an
	// index is not signed yet. It may be called concurrently, and repeatedly with the same
	// reason.
	Waiting func(reason string)

	// Connecting, if not nil, makes [Connect] also retry while the server does not know the
	// party's key, so that a service can wait for the policy that adds it. It is called
	// with the error of each attempt that is retried.
	Connecting func(reason error)
	// Metrics, if not nil, is where the connection's metrics are registered. This happens
	// before the first attempt, so that alerts also cover a party that never connects.
	Metrics prometheus.Registerer
}

// Conn is a party's connection to the bus. It reconnects indefinitely. A call that is made
// meanwhile waits for the connection, within its context and its timeout or retry time.
// Conn is safe for concurrent use.
type Conn struct {
	id      Identity
	log     *slog.Logger
	retries retryPolicy
	nc      *nats.Conn
	js      jetstream.JetStream
	links   linkDialer            // makes the network connections, and tracks the newest
	down    atomic.Pointer[error] // why there is no connection; points to nil while there is one

	prober    prober                 // checks individual servers
	denials   denials                // routes permission violations to the waiting calls
	replica   *replica               // tracks this process's health, for failover
	detour    atomic.Pointer[detour] // where to send requests after a failover; one suffices, as a party calls either coordinators or signers
	exchanges atomic.Int64           // number of requests in flight
	window    *window                // limits the bytes of file pieces in flight
	metrics   *metrics

	closed chan struct{}                          // closed when the connection has ended
	once   sync.Once                              // guards Close
	events atomic.Pointer[jetstream.StreamConfig] // configuration of the events stream, as set by EnsureStreams
}

// Connect connects to the bus and authenticates with the party's nkey. While the server is
// unreachable, it retries until ctx ends, unless cfg.Once is set. If the server does not
// know the key, Connect fails at once with [KindDenied], unless cfg.Connecting is set.
func Connect(ctx context.Context, cfg Config) (*Conn, error) {
	if err := cfg.Identity.Check(); err != nil {
		return nil, err
	}
	if err := checkURL(cfg.URL); err != nil {
		return nil, err
	}
	seed, err := LoadSeed(cfg.SeedFile)
	if err != nil {
		return nil, err
	}
	c := &Conn{
		id:      cfg.Identity,
		log:     cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		retries: retryPolicy{timeout: cfg.Patience, onWait: cfg.Waiting, lost: make(chan struct{})},
		prober:  prober{addresses: cfg.URL, caFile: cfg.CAFile, seed: seed},
		replica: newReplica(),
		window:  newWindow(),
		metrics: newMetrics(),
		closed:  make(chan struct{}),
	}
	c.setDown(errNotConnected)
	options := append(c.options(), nats.Nkey(seed.Public(), c.nonceSigner(seed)))
	// Only parties outside the coordinators' network use a proxy. A coordinator's proxy is
	// for witnesses and webhooks.
	if c.id.isOutside() && c.id.Role != RoleBus {
		options = append(options, proxyOptions(cfg.URL)...)
	}
	if cfg.CAFile != "" {
		options = append(options, trustAuthorities(cfg.CAFile))
	}
	if strings.Contains(cfg.URL, ",") {
		options = append(options, nats.Timeout(failoverTimeout))
	}
	// The host of a NATS server must stay with that server, because no other knows its key.
	if c.id.Role == RoleBus {
		options = append(options, nats.IgnoreDiscoveredServers())
	}
	if c.id.isOutside() { // allow time for slow uploads; coordinators and signers are near the bus, and must fail over quickly
		c.links.longestUpload = maxUpload
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(c.Collectors()...)
	}
	if err := c.dial(ctx, cfg, seed.Public(), append(options, c.links.wrap)); err != nil {
		return nil, err
	}
	c.js, err = jetstream.NewWithAPIPrefix(c.nc, c.id.jetStreamPrefix(),
		jetstream.WithPublishAsyncMaxPending(4*maxAsync), jetstream.WithPublishAsyncTimeout(publishTimeout))
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("preparing JetStream: %w", err)
	}
	go c.ping()
	go c.leaveIsolated()
	return c, nil
}

// nonceSigner returns the handler that signs the server's authentication challenge with
// seed. The handler logs a failure unless it repeats the previous one, because the library
// discards the error when it reconnects.
func (c *Conn) nonceSigner(seed Seed) nats.SignatureHandler {
	lastLogged := "" // the library makes one call at a time
	return func(nonce []byte) ([]byte, error) {
		signature, err := seed.sign(nonce)
		if err == nil {
			lastLogged = ""
		} else if lastLogged != err.Error() {
			lastLogged = err.Error()
			c.log.Warn("signing in to nats failed", slog.Any("error", err))
		}
		return signature, err
	}
}

// checkURL refuses credentials in an address, since addresses are logged.
func checkURL(addresses string) error {
	if addresses == "" {
		return errors.New("connecting to NATS: no address")
	}
	for address := range strings.SplitSeq(addresses, ",") {
		u, err := url.Parse(strings.TrimSpace(address))
		if err != nil {
			return errors.New("connecting to NATS: the address is not a URL") // the parser's error would repeat it
		}
		if u.User != nil {
			return errors.New("connecting to NATS: the address contains a user or password; only the nkey seed file is used for authentication")
		}
	}
	return nil
}

func (c *Conn) options() []nats.Option {
	return []nats.Option{
		nats.Name("reprosign " + c.id.String()),
		nats.CustomInboxPrefix(c.id.inbox()),
		nats.Timeout(connectTimeout),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(reconnectWait),
		// A server that is being reconfigured may not know the key for a moment.
		nats.IgnoreAuthErrorAbort(),
		nats.ErrorHandler(c.asyncError),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			c.setDown(errNotConnected)
			c.retries.disconnected()
			if err != nil {
				c.log.Warn("nats connection lost", slog.Any("error", err))
			}
		}),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			c.setDown(nil)
			c.metrics.reconnects.Inc()
			c.log.Info("nats connection restored", slog.String("url", nc.ConnectedUrl()))
		}),
		nats.ClosedHandler(func(*nats.Conn) {
			c.setDown(errNotConnected)
			close(c.closed)
		}),
	}
}

// dial makes the initial connection, and sets c.nc. publicKey is the party's public nkey,
// for messages. After a failed attempt, the cause decides what happens:
//
//   - The server does not know the key: dial retries if cfg.Connecting is set, even
//     with cfg.Once.
//   - The server is unreachable, or ssh-agent cannot sign: dial retries unless
//     cfg.Once is set.
//   - Anything else: dial fails.
func (c *Conn) dial(ctx context.Context, cfg Config, publicKey string, options []nats.Option) error {
	addresses := cfg.URL
	loggedUnreachable := false
	loggedNotAdded := false
	for {
		nc, err := nats.Connect(addresses, options...)
		if err == nil {
			c.nc = nc
			c.setDown(nil)
			return nil
		}
		if errors.Is(err, ErrNotAdded) && cfg.Connecting != nil {
			cfg.Connecting(c.notAddedError())
			if !loggedNotAdded {
				c.log.WarnContext(ctx, "waiting to be added", slog.Any("reason", c.notAddedError()), slog.String("nkey", publicKey))
				loggedNotAdded = true
			}
			if err := retry.Sleep(ctx, admissionWait); err != nil {
				return err
			}
			continue
		}
		if errors.Is(err, ErrNotAdded) {
			return wrapf(err, KindDenied, "the keys of %s may have been replaced or removed, or are not added yet: NATS at %s does not know the nkey %s", c.id, addresses, publicKey)
		}
		if cfg.Once && errors.Is(err, sshagent.ErrUnavailable) {
			return fmt.Errorf("signing in to NATS with %s: %w", cfg.SeedFile, err) // the server is there
		}
		// Give up with cfg.Once, or if neither the network nor ssh-agent is the cause.
		if cfg.Once || !isUnreachable(err) && !errors.Is(err, sshagent.ErrUnavailable) {
			return wrapf(err, KindUnavailable, "connecting to NATS at %s", addresses)
		}
		c.retries.notify(fmt.Sprintf("connecting to NATS at %s: %v", addresses, err))
		if cfg.Connecting != nil {
			cfg.Connecting(fmt.Errorf("%w to %s: %w", errNotConnected, addresses, err))
		}
		if !loggedUnreachable {
			c.log.WarnContext(ctx, "nats unavailable, waiting for it", slog.String("url", addresses), slog.Any("error", err))
			loggedUnreachable = true
		}
		if retry.Sleep(ctx, reconnectWait) != nil {
			return wrapf(context.Cause(ctx), KindUnavailable, "connecting to NATS at %s: %v", addresses, err)
		}
	}
}

func (c *Conn) notAddedError() error {
	if c.id.Role == RoleBus {
		return wrapf(ErrNotAdded, KindDenied, "the server has not loaded accounts.conf of this host; include it in the configuration of NATS, and restart NATS")
	}
	return wrapf(ErrNotAdded, KindDenied, "%s %s, or its keys were replaced or removed; if these keys have worked before, use its newer keys (docs/operate/lost-key.md); "+
		"a new party gets in when the admins add its request with reprosign policy edit --add", c.id, NotAddedYet)
}

// isUnreachable reports whether err is a network failure or a timeout, which may go away
// when the server starts.
func isUnreachable(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) || errors.Is(err, nats.ErrNoServers) || errors.Is(err, nats.ErrTimeout) || errors.Is(err, io.EOF)
}

// asyncError handles the errors that NATS reports asynchronously.
func (c *Conn) asyncError(_ *nats.Conn, sub *nats.Subscription, err error) {
	subject := ""
	if sub != nil {
		subject = sub.Subject
	}
	switch {
	case errors.Is(err, nats.ErrPermissionViolation):
		c.metrics.violations.Inc()
		c.denials.report(err)
		c.log.Error("nats refused a subject", slog.Any("error", err))
	case errors.Is(err, ErrNotAdded): // at each attempt to reconnect
		if !errors.Is(c.Down(), ErrNotAdded) {
			c.log.Warn("waiting to be added", slog.Any("reason", c.notAddedError()))
		}
		c.setDown(c.notAddedError())
	case errors.Is(err, nats.ErrSlowConsumer):
		// JetStream sends again what was dropped here, after AckWait.
		c.metrics.slow.Inc()
		c.log.Warn("nats messages dropped, reading too slowly", slog.String("subject", subject))
	default:
		c.log.Warn("nats reported an error", slog.String("subject", subject), slog.Any("error", err))
	}
}

// Identity returns the identity of the connected party.
func (c *Conn) Identity() Identity { return c.id }

// Connected reports whether there is a connection now.
func (c *Conn) Connected() bool { return c.Down() == nil }

// Down returns the reason why the connection is down, or nil if it is up. It does not call
// the library, which blocks while it dials an unresponsive server.
func (c *Conn) Down() error { return *c.down.Load() }

func (c *Conn) setDown(reason error) {
	c.down.Store(&reason)
	if reason == nil {
		c.metrics.connected.Set(1)
	} else {
		c.metrics.connected.Set(0)
	}
}

// Close sends what is still buffered, for at most two seconds, and ends the
// connection. Closing again does nothing.
func (c *Conn) Close() {
	c.once.Do(func() {
		if err := c.flush(); err != nil {
			c.log.Warn("nats connection closed with messages unsent", slog.Any("error", err))
		}
		c.nc.Close()
	})
	<-c.closed
}

// flush waits for a round trip to the server. Afterwards the server has received all
// earlier messages, and the client has received all that the server sent before its reply.
// It does nothing while the connection is down.
func (c *Conn) flush() error {
	if !c.nc.IsConnected() {
		return nil
	}
	return c.nc.FlushTimeout(closeTimeout)
}
