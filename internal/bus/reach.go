package bus

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// Reach returns the addresses at which this machine reaches a bus: the given addresses, or else the result of
// [OverHTTPS]. It needs no key. ca contains PEM certificates; empty means the system's certificates.
//
// The error is about the given addresses. It may wrap [ErrUntrusted], and errors of package proxy.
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
		// Not wrapped: a web server with another certificate may have that port.
		err = errors.Join(err, errors.New(webErr.Error()))
	}
	return "", err
}

// CheckTrust probes addresses without a proxy and without the fallback of [Reach]. It
// returns an error only if no probe succeeds and a server's certificate is not trusted. The
// error wraps [ErrUntrusted].
func CheckTrust(ctx context.Context, addresses string, ca []byte) error {
	err := probeAny(ctx, addresses, func(address string) error { return probe(address, ca) })
	if errors.Is(err, ErrUntrusted) {
		return err
	}
	return nil
}

// OverHTTPS returns the addresses for WebSocket on port 443 of the same servers. It returns ""
// unless they are on other machines and have tls:// addresses.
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
// returns nil as soon as one call succeeds, and the joined errors if all fail.
func probeAny(ctx context.Context, addresses string, tryAddress func(address string) error) error {
	all := strings.Split(addresses, ",")
	results := make(chan error, len(all))
	for _, address := range all {
		go func() { results <- tryAddress(address) }() // it ends by its time-outs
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
