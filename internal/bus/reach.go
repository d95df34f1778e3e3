package bus

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// Reach returns the addresses at which this machine reaches the bus. It tries the given
// comma-separated addresses first. If none works, and no certificate is untrusted, it tries
// their [OverHTTPS] form, because a firewall may allow only port 443. It needs no key. ca
// contains PEM certificates; empty means the system's certificates.
//
// The error may wrap [ErrUntrusted] and errors of package proxy, but only for the given
// addresses.
func Reach(ctx context.Context, addresses string, ca []byte) (string, error) {
	if err := checkURL(addresses); err != nil {
		return "", err
	}
	tryAddress := func(address string) error { return probe(address, ca, proxyOptions(address)...) }
	err := probeAny(ctx, addresses, tryAddress)
	if err == nil {
		return addresses, nil
	}
	if web := OverHTTPS(addresses); web != "" && !errors.Is(err, ErrUntrusted) {
		webErr := probeAny(ctx, web, tryAddress)
		if webErr == nil {
			return web, nil
		}
		// Keep only the text of webErr. An unrelated web server with another certificate
		// may have port 443, which must not count as ErrUntrusted.
		err = errors.Join(err, errors.New(webErr.Error()))
	}
	return "", err
}

// CheckTrust probes addresses without a proxy and without the fallback of [Reach]. It
// returns an error that wraps [ErrUntrusted] if no probe succeeds and at least one fails
// with that error. It ignores all other failures.
func CheckTrust(ctx context.Context, addresses string, ca []byte) error {
	err := probeAny(ctx, addresses, func(address string) error { return probe(address, ca) })
	if errors.Is(err, ErrUntrusted) {
		return err
	}
	return nil
}

// OverHTTPS returns the addresses for WebSocket on port 443 of the same servers:
// tls://bus.example:4222 becomes wss://bus.example:443. It returns "" if any address is a
// loopback address or has another scheme than tls.
func OverHTTPS(addresses string) string {
	var web []string
	for _, u := range Servers(addresses) {
		if u.Scheme != "tls" || httpclient.IsLoopback(u) {
			return ""
		}
		web = append(web, "wss://"+net.JoinHostPort(u.Hostname(), "443"))
	}
	return strings.Join(slices.Compact(web), ",")
}

// probeAny calls tryAddress concurrently for each of the comma-separated addresses. It
// returns nil as soon as one call succeeds, the joined errors if all fail, and the cause of
// ctx if that ends first.
func probeAny(ctx context.Context, addresses string, tryAddress func(address string) error) error {
	all := strings.Split(addresses, ",")
	results := make(chan error, len(all))
	for _, address := range all {
		go func() { results <- tryAddress(address) }() // the goroutine may outlive this call, but ends by its own timeouts
	}
	var errs []error
	for range all {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case err := <-results:
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
