package bus

import (
	"context"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/service/health"
)

// prober connects to individual servers, with the same credentials as its [Conn].
type prober struct {
	addresses string
	caFile    string
	seed      Seed
}

// Servers probes each configured server with a new connection, and returns the results.
func (c *Conn) Servers(ctx context.Context) []health.Server {
	return health.Probe(ctx, strings.Split(c.prober.addresses, ","), c.prober.probe)
}

func (p prober) probe(ctx context.Context, address string) health.Server {
	address = strings.TrimSpace(address)
	s := health.Server{Host: address}
	if u, err := url.Parse(address); err == nil && u.Hostname() != "" {
		s.Host = u.Hostname()
	}
	s.Err = ctx.Err()
	if s.Err != nil {
		return s
	}
	options := []nats.Option{
		nats.Name("reprosign probe"), nats.Nkey(p.seed.Public(), p.seed.sign),
		nats.Timeout(health.ProbeTimeout), nats.NoReconnect(), nats.IgnoreDiscoveredServers(),
	}
	if p.caFile != "" {
		options = append(options, trustAuthorities(p.caFile))
	}
	nc, err := nats.Connect(address, options...)
	if err != nil {
		s.Err = err
		return s
	}
	defer nc.Close()
	if state, err := nc.TLSConnectionState(); err == nil {
		s.Certificate = health.FirstToEnd(state)
	}
	return s
}

// CheckStreams returns an error if the bus cannot describe the streams of tasks and votes,
// for example because it has lost them, or has turned JetStream off, as it does when its
// disk is full. Otherwise it returns the result of [Conn.MissingServers]. Only coordinators
// may call it.
func (c *Conn) CheckStreams(ctx context.Context) (missing []string, err error) {
	if err := c.Down(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	if _, err := c.streamInfo(ctx, StreamTasks); err != nil {
		return nil, err
	}
	return c.MissingServers(ctx)
}
