package bus

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/base/proxy"
)

// proxyTimeout bounds the wait for a tunnel through a proxy, which must first resolve the
// server's name and connect to it.
const proxyTimeout = 5 * time.Second

// Servers parses a comma-separated list of URLs. It skips items that are not URLs with a
// host.
func Servers(addresses string) (all []*url.URL) {
	for address := range strings.SplitSeq(addresses, ",") {
		if u, err := url.Parse(strings.TrimSpace(address)); err == nil && u.Host != "" {
			all = append(all, u)
		}
	}
	return all
}

// proxyOptions returns the options that route connections through the proxy that the
// environment names. It returns nil unless a proxy applies to at least one tls:// or wss://
// address.
func proxyOptions(addresses string) []nats.Option {
	all := Servers(addresses)
	proxied := func(u *url.URL) bool { return (u.Scheme == "tls" || u.Scheme == "wss") && proxy.For(u.Host) != nil }
	if !slices.ContainsFunc(all, proxied) {
		return nil
	}
	// Pass host names to the dialer unresolved. The proxy may be the only machine that can
	// resolve them, and its rules and NO_PROXY refer to names.
	return []nats.Option{nats.SkipHostLookup(), nats.SetCustomDialer(proxyDialer{proxyFor: proxy.For, greets: all[0].Scheme != "wss"})}
}

// proxyDialer dials through the proxy, and falls back to a direct connection. Many machines
// have a proxy for their downloads that cannot reach the bus.
type proxyDialer struct {
	proxyFor func(address string) *url.URL
	greets   bool // the server sends the first bytes, as NATS does except over WebSocket
}

// Dial implements [nats.CustomDialer]. If both the tunnel and the direct connection fail,
// it returns the tunnel's error.
func (d proxyDialer) Dial(network, address string) (net.Conn, error) {
	ctx := context.Background() // the NATS client passes no context
	direct := net.Dialer{Timeout: connectTimeout}
	via := d.proxyFor(address)
	if via == nil {
		return direct.DialContext(ctx, network, address)
	}
	conn, err := d.tunnel(ctx, via, address)
	if err == nil {
		return conn, nil
	}
	if conn, directErr := direct.DialContext(ctx, network, address); directErr == nil {
		return conn, nil
	}
	return nil, &net.OpError{Op: "dial", Err: err}
}

func (d proxyDialer) tunnel(ctx context.Context, via *url.URL, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
	defer cancel()
	t, err := proxy.Dial(ctx, via, address)
	if err != nil {
		return nil, err
	}
	// A proxy that inspects TLS accepts every tunnel, and then waits for the client to
	// speak. Such a tunnel never delivers the server's greeting, so wait for that here,
	// while the direct fallback is still possible.
	if d.greets {
		if err := t.AwaitGreeting(ctx); err != nil {
			return nil, fmt.Errorf("waiting for %s behind the proxy %s: %w", address, via.Host, err)
		}
	}
	return t, nil
}
